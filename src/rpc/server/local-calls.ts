import { type NodeId, type PeerIdentity, RpcError, type SocketAddress } from '../../base/index.js';
import { type AccessPolicy, type CallPeer, forbidden } from '../access-policy.js';
import type { MethodRef } from '../caller.js';
import { FAIRNESS_HEADER, NO_KEY } from '../fairness-key.js';
import type { Headers } from '../service.js';
import { SLOT_HEADER, SlotOutbox, type SlotRequest } from '../slot-service.js';
import { admit } from './admission.js';
import type { CallOrigin, CallServer } from './call-server.js';
import { ConnectionCalls } from './connection-calls.js';
import { handlerError } from './handler-error.js';
import { JobCall } from './job-call.js';
import { LocalCall, type LocalInput, type LocalReceiver } from './local-call.js';
import { checkInput } from './schemas.js';

/**
 * Calls the methods of this node's own server in the name of other certificates, with the permissions, schemas, interceptors and
 * slots of a call from the network. When slots are divided among certificates, all of these calls count as one.
 */
export class LocalCalls {
  private readonly server: CallServer;
  private readonly calls: ConnectionCalls;
  /** By method. */
  private readonly reserving = new Map<string, Promise<void>>();
  private readonly reserved = new Map<string, number>();

  /** @param remote what handlers see as the caller's address */
  constructor(server: CallServer, remote: SocketAddress) {
    const hello = { ...LOCAL_PEER, versions: [], features: [], messageBytesMax: 0 };
    this.server = server;
    this.calls = new ConnectionCalls(server, localOrigin(remote), LOCAL_PEER, hello);
  }

  get access(): AccessPolicy {
    return this.server.access;
  }

  get isDraining(): boolean {
    return this.server.draining;
  }

  get isUnready(): boolean {
    return this.server.unready !== undefined;
  }

  /** The methods of the application, under their current and earlier names. */
  get methods(): MethodRef[] {
    return this.server.methods.all
      .filter(({ isInternal }) => !isInternal)
      .map(({ calledName, definition }) => ({ name: calledName, definition }));
  }

  isIdempotent(method: string): boolean {
    return this.server.methods.find(method, 0)?.definition.idempotent === true;
  }

  /** Whether the method's schema accepts an input. An exception is logged. */
  async accepts(method: string, input: unknown): Promise<boolean> {
    const { methods, failureLog } = this.server;
    const call = { method, peer: LOCAL_PEER, headers: {} };
    try {
      await checkInput(call, failureLog, methods.find(method, 0)?.definition.input, input);
      return true;
    } catch (thrown) {
      handlerError(thrown, call, failureLog);
      return false;
    }
  }

  isAtKeyLimit(method: string, key = NO_KEY): boolean {
    return this.server.methods.find(method, 0)?.capacity?.allowsKey(key) === false;
  }

  /**
   * Starts a unary or server-streaming call.
   *
   * @throws RpcError why the call was rejected
   */
  start(request: LocalRequest, receive: LocalReceiver): LocalCall {
    const { method, fairnessKey, timeoutMs, headers } = request;
    const error = this.accessError(request);
    if (error !== undefined) throw error;
    const slot = this.reserved.get(method);
    this.reserved.delete(method);
    const all: Record<string, string> = Object.assign({}, headers);
    if (slot !== undefined) all[SLOT_HEADER] = String(slot);
    if (fairnessKey !== undefined) all[FAIRNESS_HEADER] = fairnessKey;
    const head = { sentMs: Number.NaN, methodName: method, methodNumber: 0, timeoutMs, headers: all, payloadStart: 0 };
    const call = admit(this.calls, { isNested: false, ...head }, 0, 'data', request.isChild);
    call.peer = request.peer;
    this.calls.takeSlot(call);
    const job = new JobCall(request, () => this.accessError(request));
    return new LocalCall(this.calls, call, job, request, receive);
  }

  /**
   * Waits for a slot in the same queue as clients, and keeps it briefly for the next call. Also resolves when the server
   * drains or is not ready.
   */
  reserve(method: string): Promise<void> {
    const reserving =
      this.reserving.get(method) ?? this.waitForSlot(method).finally(() => this.reserving.delete(method));
    this.reserving.set(method, reserving);
    return reserving;
  }

  private accessError({ method, peer, certificateError }: LocalRequest): RpcError | undefined {
    const { access, methods } = this.server;
    const permission = `call:${method}`;
    const hasPermission = access.may(peer, permission);
    if (hasPermission === undefined) return RpcError.of('STARTING', 'the access rules have not arrived yet');
    // The submitter's own permission counts, also if another client has retried the job.
    const isAllowed = hasPermission || methods.allows({ may: (each) => access.may(peer, each) === true }, permission);
    return certificateError?.() ?? (isAllowed ? undefined : forbidden(peer, permission));
  }

  private async waitForSlot(method: string): Promise<void> {
    const { grants, clock } = this.server;
    const requests = new SlotOutbox<SlotRequest>();
    requests.put({ method, count: 1, priority: 'data', waitedMs: 0, isProbe: false, unused: [] });
    const grant = await grants.exchange(requests, this.calls.peer).next();
    const [slot] = grant.done ? [] : grant.value.slots;
    if (slot !== undefined) this.reserved.set(method, slot);
    clock.setTimer(RESERVED_MS, () => requests.close(), { unref: true });
  }
}

export interface LocalRequest extends Pick<JobCall, 'isChild' | 'isRetry' | 'batchSizeMax'>, LocalInput {
  readonly method: string;
  readonly peer: CallPeer;
  /** Returns an error while a certificate in whose name the call is made is on the deny list, or once the call is withdrawn. */
  readonly certificateError?: () => RpcError | undefined;
  readonly headers: Headers;
  readonly fairnessKey: string | undefined;
  /** Sets the deadline that the handler sees; 0 for none. The caller enforces it. */
  readonly timeoutMs: number;
}

/** Calls from the same process cross no network, so nothing is buffered or replayed, and there is nothing to close. */
function localOrigin(remote: SocketAddress): CallOrigin {
  return { remote, earlyData: false, unsentBytes: 0, rttMs: () => 0 };
}

/** The identity under which the calls are counted. It passes the server's check, because `start` checks the real caller. */
const LOCAL_PEER: PeerIdentity = {
  id: 'local' as NodeId,
  role: 'director',
  notAfterMs: Number.POSITIVE_INFINITY,
  fingerprint: 'local',
};
const RESERVED_MS = 1_000;
