import type { MetadataUser } from '../../metadata/index.js';
import { nextIteration } from '../../system/index.js';
import type { EtcdContext, RequestOrigin } from '../context.js';
import { etcdError, etcdErrorOf, isEtcdError } from '../errors.js';
import {
  type GrpcCall,
  type GrpcMethods,
  LargeResponse,
  type MessageStream,
  streaming,
  unary,
} from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { checkReplyBudget, checkWaiting, replyOf } from '../kv/large-reply.js';
import * as pb from '../messages.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft, Int64, Message } from '../protobuf/schema.js';
import { LeaseClock } from './lease-clock.js';

/**
 * etcd's Lease service. Leases have no owner: any client that knows the ID and may write all attached keys can renew the lease,
 * revoke it, or attach its own keys.
 */
export function leaseMethods(context: EtcdContext): GrpcMethods<MetadataUser> {
  const clock = new LeaseClock(context);
  return {
    '/etcdserverpb.Lease/LeaseGrant': unary(pb.LeaseGrantRequest, pb.LeaseGrantResponse, async ({ ID, TTL }, call) => {
      const seconds = Math.max(TTL, TTL_MIN);
      if (seconds > TTL_MAX) throw etcdError('leaseTtlTooLarge');
      const lease = await grantLease(context, context.leaseIds.toInternal(ID), seconds * 1_000, call);
      return { header: context.header(), ID: context.leaseIds.toExternal(lease), TTL: seconds };
    }),
    '/etcdserverpb.Lease/LeaseRevoke': unary(pb.LeaseRevokeRequest, pb.LeaseRevokeResponse, async ({ ID }, call) => {
      // A renewal that arrived just before is still in its stream. It goes first, as in etcd.
      await nextIteration();
      const { revision } = await context.execute({ type: 'revokeLease', lease: checkedLease(context, ID) }, call);
      return { header: context.header(revision) };
    }),
    '/etcdserverpb.Lease/LeaseKeepAlive': streaming(pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse, (stream) =>
      keepAlive(context, stream),
    ),
    '/etcdserverpb.Lease/LeaseTimeToLive': unary(
      pb.LeaseTimeToLiveRequest,
      pb.LeaseTimeToLiveResponse,
      (request, call) => timeToLive(context, clock, request, call),
    ),
    '/etcdserverpb.Lease/LeaseLeases': unary(pb.LeaseLeasesRequest, pb.LeaseLeasesResponse, async (_request, call) => {
      if (!call.user.may('read')) throw etcdError('permissionDenied');
      await context.barrier(call.timeoutMs);
      return await context.queueLargeRead(call, () => listLeases(context, call));
    }),
  };
}

/** Lists all leases in parts, because there may be many. A lease that is granted or ends meanwhile may or may not be listed. */
async function listLeases(context: EtcdContext, call: RequestOrigin): Promise<LargeResponse> {
  const parts = [encodeMessage(pb.LeaseLeasesResponse, { header: context.header() })];
  for (let fromId: number | undefined = 0; fromId !== undefined;) {
    const from = fromId;
    fromId = await context.schedule(call, () => {
      const leases = context.host.store.machine.leases(from, LEASES_PER_STEP);
      parts.push(
        encodeMessage(pb.LeaseLeasesResponse, {
          leases: leases.map(({ id }) => ({ ID: context.leaseIds.toExternal(id) })),
        }),
      );
      return leases.length < LEASES_PER_STEP ? undefined : (leases.at(-1)?.id ?? 0) + 1;
    });
  }
  return new LargeResponse(parts);
}

/** Grants a lease, with a random ID if `chosen` is 0. @throws GrpcError */
export async function grantLease(
  context: EtcdContext,
  chosen: number,
  ttlMs: number,
  call: RequestOrigin,
): Promise<number> {
  const { random } = context.host;
  for (;;) {
    const lease = chosen === 0 ? 1 + random.int(DRAWN_LEASES) : chosen;
    if (!(lease > 0 && lease <= LEASES)) {
      throw new GrpcError(STATUS.invalidArgument, `flotilla: a lease ID must be between 1 and ${LEASES}`);
    }
    try {
      const command = { type: 'createLease', lease, ttlMs, nowMs: 0 } as const;
      const create = async (): Promise<number> => (await context.execute(command, call)).answer.lease;
      return await context.leaseShares.grant(context.nameOf(call.user), create);
    } catch (error) {
      if (chosen !== 0 || !isEtcdError(error, 'leaseExists')) throw error;
    }
  }
}

async function timeToLive(
  context: EtcdContext,
  clock: LeaseClock,
  { ID, keys: withKeys }: Message<typeof pb.LeaseTimeToLiveRequest>,
  call: GrpcCall<MetadataUser>,
): Promise<Draft<typeof pb.LeaseTimeToLiveResponse> | LargeResponse> {
  checkWaiting(call);
  try {
    const command = { type: 'timeToLive', lease: checkedLease(context, ID), withKeys } as const;
    await context.barrier(call.timeoutMs);
    const { ttlMs, keys } = (await context.answer(command, call)).answer;
    const nowMs = await clock.nowMs();
    const expiryMs = context.host.store.leases.expiryMs(command.lease) ?? nowMs;
    const remainingMs = Math.min(ttlMs, Math.max(0, expiryMs - nowMs));
    const [TTL, grantedTTL] = [Math.floor(remainingMs / 1_000), Math.round(ttlMs / 1_000)];
    const bytes = keys.reduce((sum, key) => sum + key.length, 0);
    const reply = { header: context.header(), ID, TTL, grantedTTL, keys };
    if (keys.length > KEYS_PER_STEP) return await inParts(context, call, reply, bytes);
    return await replyOf(context, call, bytes, pb.LeaseTimeToLiveResponse, reply);
  } catch (error) {
    if (!isEtcdError(error, 'leaseNotFound')) throw error;
    return { header: context.header(), ID, TTL: -1 };
  }
}

/** Encodes the keys of a large lease in several slices. @throws GrpcError */
async function inParts(
  context: EtcdContext,
  call: RequestOrigin,
  { keys = [], ...rest }: Draft<typeof pb.LeaseTimeToLiveResponse>,
  bytes: number,
): Promise<LargeResponse> {
  checkReplyBudget(context, call.user, bytes);
  context.memoryOf(call.user).prepare(bytes);
  try {
    const parts = [encodeMessage(pb.LeaseTimeToLiveResponse, rest)];
    for (let at = 0; at < keys.length; at += KEYS_PER_STEP) {
      const part = { keys: keys.slice(at, at + KEYS_PER_STEP) };
      parts.push(await context.schedule(call, () => encodeMessage(pb.LeaseTimeToLiveResponse, part)));
    }
    return new LargeResponse(parts);
  } finally {
    context.memoryOf(call.user).prepare(-bytes);
  }
}

/** Answers each request as soon as its lease is renewed. Many leases share the stream of one client. */
async function keepAlive(
  context: EtcdContext,
  stream: MessageStream<typeof pb.LeaseKeepAliveRequest, typeof pb.LeaseKeepAliveResponse, MetadataUser>,
): Promise<void> {
  const running = new Set<Promise<void>>();
  const call = { user: stream.user, timeoutMs: TIMEOUT_MS };
  const renew = async (ID: Int64): Promise<void> => {
    try {
      const { answer } = await context.execute({ type: 'keepAlive', lease: checkedLease(context, ID), nowMs: 0 }, call);
      stream.send({ header: context.header(), ID, TTL: Math.round(answer.ttlMs / 1_000) });
    } catch (error) {
      // Others may have put keys under one of the leases. That must not end the renewals of the rest.
      const isOthers = isEtcdError(error, 'permissionDenied') && stream.user.may('write');
      if (isOthers) context.audit.denied(stream.user, 'etcdserverpb.Lease/LeaseKeepAlive', error);
      else if (!isEtcdError(error, 'leaseNotFound')) throw error;
      stream.send({ header: context.header(), ID }); // TTL 0
    }
  };
  const endAfterRenewals = async (error: GrpcError): Promise<void> => {
    // The renewals that have arrived are answered, and a call that has no others ends normally.
    await nextIteration();
    await Promise.allSettled(running);
    await nextIteration();
    stream.finish(error);
  };
  const drains = [context.drain, context.drain.ofConnection(stream.user)];
  const forgetDrains = drains.map((drain) => drain.onStart((error) => void endAfterRenewals(error)));
  try {
    for await (const { ID } of stream.requests()) {
      const renewal = renew(ID);
      running.add(renewal);
      void renewal.then(
        () => running.delete(renewal),
        (thrown: unknown) => stream.finish(etcdErrorOf(thrown)),
      );
      if (running.size >= RENEWALS_MAX) await Promise.race(running);
    }
    await Promise.all(running);
  } finally {
    for (const forget of forgetDrains) forget();
  }
}

/** @throws GrpcError for a number that no lease can have */
export function checkedLease(context: EtcdContext, ID: Int64): number {
  const lease = context.leaseIds.toInternal(ID);
  if (Number.isSafeInteger(lease) && lease > 0) return lease;
  throw etcdError('leaseNotFound');
}

/** Minimum TTL in seconds, as in etcd with its default election timeout. */
const TTL_MIN = 2;
const TTL_MAX = 9_000_000_000;
/** Higher numbers belong to the leases of Flotilla's own clients. */
const LEASES = 2 ** 52 - 1;
/** Random IDs stay below this limit of the system's generator. */
const DRAWN_LEASES = 2 ** 48 - 1;
const LEASES_PER_STEP = 1_000;
const KEYS_PER_STEP = 10_000;
const RENEWALS_MAX = 256;
const TIMEOUT_MS = 5_000;
