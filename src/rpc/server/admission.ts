import { LIMITS, RpcError } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import { FAIRNESS_HEADER, NO_KEY } from '../fairness-key.js';
import { JOB_ATTEMPT } from '../headers.js';
import { expiredError, overloaded } from '../overload/errors.js';
import { QUEUE_HEADER } from '../queue-budget.js';
import type { Headers } from '../service.js';
import { isSharded } from '../sharding.js';
import { ANY_SLOT, SLOT_HEADER } from '../slot-service.js';
import { unreadyError } from '../unready.js';
import type { CallHead } from '../wire/head-reader.js';
import type { ConnectionCalls } from './connection-calls.js';
import type { ServedMethod } from './method-table.js';
import { recordEnd } from './outcome.js';
import { parseQueueHeader, QueueTimer } from './queue-timer.js';
import { ServerCall } from './server-call.js';

/**
 * Creates the call for the head of a REQUEST or OPEN frame. It holds the slot of a method with `concurrency` until
 * {@link ConnectionCalls.finish}, but no other slot or memory yet.
 *
 * @param isChild whether it is a job that may use the slot of a waiting parent
 * @throws RpcError why the call was rejected; the rejection is counted
 */
export function admit(
  calls: ConnectionCalls,
  { methodName, methodNumber, sentMs, timeoutMs, headers, isNested, partition }: CallHead,
  callId: number,
  trafficClass: TrafficClass,
  isChild = false,
): ServerCall {
  const { server } = calls;
  if (calls.origin.standing === 'untrusted') {
    // Clients retry this reason, and their next connection may have a new certificate.
    const cause = 'no longer trusts the authority of the certificate with which this connection began';
    throw RpcError.of('NOT_CONNECTED', `${server.identity.id} ${cause}`);
  }
  const served = server.methods.find(methodName, methodNumber);
  if (served === undefined) {
    server.counters.refusedUnknownMethod++;
    const which = methodName === undefined ? 'with that number' : JSON.stringify(methodName);
    throw RpcError.of('METHOD_UNKNOWN', `${server.identity.id} serves no method ${which}`);
  }
  // A drain lets the worker's own client finish running work. Its queued calls need the slot exchange.
  const isOwnWork = calls.isOwn && (isNested || !served.isWork || server.hasBackgroundWork === true);
  const isLate = server.draining && !isSharded(served.definition);
  if (isLate && !isOwnWork) {
    server.counters.refusedDraining++;
    throw RpcError.of('DRAINING', `${server.identity.id} is draining`);
  }
  calls.requireAccess(served);
  requireReady(calls, served);
  if (calls.origin.earlyData && served.definition.idempotent !== true) {
    server.counters.refusedEarlyData++;
    throw RpcError.of('EARLY_DATA_REFUSED', `${served.name} is not idempotent and arrived in 0-RTT data`);
  }
  const key = fairnessKeyOf(headers);
  const slotId = headers?.[SLOT_HEADER];
  const isGranted = slotId !== undefined && claimSlot(calls, slotId, served, key, trafficClass);
  const { capacity } = served;
  const usesSlotOfParent = isChild && capacity?.allowsChild(key) === true;
  if (!usesSlotOfParent) requireCapacity(calls, served, key, isGranted);
  calls.requireFreeSlot(served, trafficClass);
  const budget = headers?.[QUEUE_HEADER];
  const hasQueueHeaders = slotId !== undefined || key !== NO_KEY || budget !== undefined;
  const ownHeaders = hasQueueHeaders ? withoutQueueHeaders(headers as Headers) : headers;
  const call = new ServerCall(calls, served, callId, trafficClass, timeoutMs, ownHeaders);
  deductWait(calls, call, sentMs);
  if (budget !== undefined || served.definition.queueTimeoutMs !== undefined) limitWait(calls, call, budget);
  if (key !== NO_KEY) call.fairnessKey = key;
  capacity?.count(1, calls.peer.fingerprint, key);
  call.capacity = capacity;
  call.partition = partition;
  call.isGranted = isGranted;
  call.isOwnWork = isOwnWork;
  call.isOfBackgroundWork = isLate && served.isWork && !isNested;
  return call;
}

/** @throws RpcError `DRAINING` when the worker is not ready; the rejection is counted */
export function requireReady(calls: ConnectionCalls, { isInternal, definition }: ServedMethod): void {
  const { unready, counters } = calls.server;
  if (unready === undefined || isInternal || isSharded(definition)) return;
  counters.refusedUnready++;
  throw unreadyError(unready);
}

/**
 * Shortens the deadline of a call by the time that its request has waited in buffers.
 *
 * @throws RpcError `DEADLINE` if no time is left; the rejection is counted
 */
function deductWait(calls: ConnectionCalls, call: ServerCall, sentMs: number): void {
  const waitedMs = Number.isFinite(sentMs) ? (calls.callerClock?.waitedMs(sentMs, call.startedMs) ?? 0) : 0;
  // Internal calls, such as a lease renewal, are useful even if they are late.
  if (waitedMs === 0 || !call.served.isOfUsers) return;
  call.waitedMs = waitedMs;
  call.deadlineMs -= waitedMs;
  if (call.deadlineMs <= call.startedMs) shed(call, expiredError());
}

/**
 * Applies the caller's `queueTimeoutMs`, or else the method's.
 *
 * @throws RpcError `OVERLOADED` if the call has waited too long already, which is counted; `INPUT_INVALID`
 */
function limitWait(calls: ConnectionCalls, call: ServerCall, header: string | undefined): void {
  const { definition, isOfUsers } = call.served;
  // Only jobs have the id 0. They are stored in order to wait.
  if (call.callId === 0 || !isOfUsers) return;
  const sent = header === undefined ? undefined : parseQueueHeader(header);
  const limitMs = sent?.limitMs ?? definition.queueTimeoutMs ?? 0;
  if (limitMs === 0 || limitMs === Number.POSITIVE_INFINITY) return;
  call.queueTimer = new QueueTimer(calls, call, limitMs, (sent?.waitedMs ?? 0) + call.waitedMs);
  const error = call.queueTimer.overdueError();
  if (error !== undefined) shed(call, error);
}

function shed(call: ServerCall, error: RpcError): never {
  recordEnd(call, 'shed', error);
  call.connectionCalls.server.grants.grantFree();
  throw error;
}

/**
 * Returns whether a call is granted the slot that it names. A call for {@link ANY_SLOT} overtakes nobody, because a slot
 * that a waiting client can use is reserved as soon as it is free.
 *
 * @throws RpcError `OVERLOADED` if no slot is free for such a call; this is not counted, because its client queues it
 */
function claimSlot(
  calls: ConnectionCalls,
  slotId: string,
  served: ServedMethod,
  key: string,
  trafficClass: TrafficClass,
): boolean {
  const { grants, slots, identity, limits } = calls.server;
  if (slotId !== ANY_SLOT) return grants.redeem(slotId, served, calls.peerCalls);
  const { name, capacity } = served;
  const isMethodFree = capacity === undefined || (capacity.isFreeFor(calls.peer.role) && capacity.allowsKey(key));
  if (isMethodFree && slots.reached(calls.peerCalls, 'users', trafficClass) === undefined)
    return capacity !== undefined;
  const concurrency = capacity?.pool.limit ?? limits.concurrentCallsMax;
  throw overloaded(`${identity.id} has no free slot for ${name}`, limits.retryAfterMs, { concurrency });
}

/** @throws RpcError `OVERLOADED` at a limit of the method; the rejection is counted */
function requireCapacity(calls: ConnectionCalls, served: ServedMethod, key: string, isGranted: boolean): void {
  const { capacity } = served;
  if (capacity === undefined) return;
  const { grants, counters, identity, limits } = calls.server;
  const hasSlot =
    isGranted || capacity.isFreeFor(calls.peer.role) || (capacity.canBuffer && !grants.isWanted(capacity.pool));
  if (hasSlot && capacity.allowsKey(key)) return;
  counters.refusedOverload++;
  if (isGranted) grants.grantFree();
  const concurrency = hasSlot ? served.definition.concurrencyPerKey : capacity.pool.limit;
  const limit = `${hasSlot ? 'concurrencyPerKey' : 'concurrency'} limit (${concurrency})`;
  throw overloaded(`${identity.id} has reached the ${limit} of ${served.name}`, limits.retryAfterMs, { concurrency });
}

/** Returns the headers that a handler sees; `undefined` if there are none. */
function withoutQueueHeaders(headers: Headers): Headers | undefined {
  if (Object.keys(headers).length === 1 && !(JOB_ATTEMPT in headers)) return undefined;
  const { [SLOT_HEADER]: _slot, [FAIRNESS_HEADER]: _key, [QUEUE_HEADER]: _budget, ...others } = headers;
  return others;
}

/** @throws RpcError `INPUT_INVALID` */
function fairnessKeyOf(headers: Headers | undefined): string {
  const key = headers?.[FAIRNESS_HEADER] ?? NO_KEY;
  if (key.length > LIMITS.fairnessKeyCharsMax) {
    throw RpcError.of('INPUT_INVALID', `the fairness key has more than ${LIMITS.fairnessKeyCharsMax} characters`);
  }
  return key;
}
