import { type NodeId, type PeerIdentity, pause, RpcError, type SocketAddress } from '../../base/index.js';
import type { Connection } from '../../transport/index.js';
import { CallingPeer, forbidden } from '../access-policy.js';
import type { MethodRef } from '../caller.js';
import { FAIRNESS_HEADER, NO_KEY } from '../fairness-key.js';
import type { CallContext, Headers } from '../service.js';
import { isRedirect } from '../sharding.js';
import { SLOT_HEADER, type SlotGrant, SlotOutbox, type SlotRequest } from '../slot-service.js';
import { type CallServer, ConnectionCalls, type ServerCall } from './connection-calls.js';
import { handlerError } from './handler-error.js';
import { validateMessage } from './method-table.js';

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
    const self = {
      id: 'local' as NodeId,
      role: 'director',
      notAfterMs: Number.POSITIVE_INFINITY,
      fingerprint: 'local',
    } as const;
    // Only the code that reads and writes frames uses the rest of a connection.
    const connection = { remote, earlyData: false, unsentBytes: 0 } as Connection;
    this.server = server;
    this.calls = new ConnectionCalls(server, connection, self, {
      ...self,
      versions: [],
      features: [],
      messageBytesMax: 0,
    });
  }

  get isDraining(): boolean {
    return this.server.draining;
  }

  get isUnready(): boolean {
    return this.server.unready !== undefined;
  }

  /** The methods of the application. */
  get methods(): MethodRef[] {
    const { methods } = this.server;
    return methods.names.flatMap((name) => methods.find(name, 0) ?? []).filter(({ right }) => right !== undefined);
  }

  isAtKeyLimit(method: string, key = NO_KEY): boolean {
    return this.server.methods.find(method, 0)?.capacity?.allowsKey(key) === false;
  }

  /**
   * Starts a unary or server-streaming call. `onMessage` gets each reply, and fails the call if it throws.
   *
   * @throws RpcError why the call was rejected
   */
  start(request: LocalRequest, onMessage: (message: unknown, isOfStream: boolean) => void): LocalCall {
    const { method, fairnessKey, timeoutMs, headers } = request;
    const { access } = this.server;
    const isAllowed = access.may(request.peer, `call:${method}`);
    if (isAllowed === undefined) throw RpcError.of('STARTING', 'the access rules have not arrived yet');
    if (!isAllowed) throw forbidden(request.peer, `call:${method}`);
    const slot = this.reserved.get(method);
    this.reserved.delete(method);
    const all: Record<string, string> = Object.assign({}, headers);
    if (slot !== undefined) all[SLOT_HEADER] = String(slot);
    if (fairnessKey !== undefined) all[FAIRNESS_HEADER] = fairnessKey;
    const head = { sentMs: Number.NaN, methodName: method, methodNumber: 0, timeoutMs, headers: all, payloadStart: 0 };
    const call = Object.assign(this.calls.admit(head, 0, 'data'), { peer: new CallingPeer(request.peer, access) });
    this.calls.takeSlot(call);
    return { ended: this.run(call, request.input, onMessage), abort: (reason) => call.abort(reason) };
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

  private async waitForSlot(method: string): Promise<void> {
    const { grants, clock } = this.server;
    const requests = new SlotOutbox<SlotRequest>();
    requests.put({ method, count: 1, priority: 'data', waitedMs: 0, isProbe: false, unused: [] });
    const exchange = grants.service.handlers.exchange?.(requests, { peer: this.calls.peer } as CallContext);
    const { value: grant } = await (exchange as AsyncGenerator<SlotGrant, undefined>).next();
    if (grant?.slots[0] !== undefined) this.reserved.set(method, grant.slots[0]);
    clock.setTimer(RESERVED_MS, () => requests.close(), { unref: true });
  }

  private async run(call: ServerCall, input: unknown, onMessage: Parameters<LocalCalls['start']>[1]): Promise<void> {
    const { server } = this;
    try {
      await this.execute(call, input, onMessage);
      server.counters.callsSucceeded++;
      call.served.calls.succeeded('data', server.clock.nowMs() - call.startedMs);
    } catch (thrown) {
      const error = call.done
        ? RpcError.from(call.signal.reason)
        : handlerError(thrown, call.method, server.logger, call.peer);
      if (call.done) server.counters.callsCancelled++;
      else if (!isRedirect(error)) server.countFailure('data');
      if (!isRedirect(error)) call.served.calls.failed('data', error, server.clock.nowMs() - call.startedMs);
      throw thrown instanceof RpcError ? error : error.copy({ cause: thrown });
    } finally {
      call.done = true;
      this.calls.finish(call);
    }
  }

  private async execute(
    call: ServerCall,
    input: unknown,
    onMessage: Parameters<LocalCalls['start']>[1],
  ): Promise<void> {
    const { clock } = this.server;
    const { handler, definition } = call.served;
    const { kind, output: schema } = definition;
    if (kind !== 'unary' && kind !== 'serverStream')
      throw RpcError.of('INPUT_INVALID', `${call.method} takes a stream of messages`);
    const checked = await validateMessage(definition.input, input, 'input');
    if (call.done) throw call.signal.reason;
    const output = await handler(checked, call);
    // A handler that returns after its signal may have done only a part of its work.
    if (call.done && kind === 'unary') throw call.signal.reason;
    if (kind === 'unary') return onMessage(await validateMessage(schema, output, 'output'), false);
    let yieldedMs = clock.nowMs();
    for await (const message of output as AsyncIterable<unknown>) {
      if (call.done) break;
      onMessage(await validateMessage(schema, message, 'output'), true);
      // Nothing else applies backpressure to the stream.
      if (clock.nowMs() - yieldedMs < SLICE_MS) continue;
      await pause(clock, 0);
      yieldedMs = clock.nowMs();
    }
    if (call.done) throw call.signal.reason;
  }
}

export interface LocalRequest {
  readonly method: string;
  readonly input: unknown;
  readonly peer: PeerIdentity;
  readonly headers: Headers;
  readonly fairnessKey: string | undefined;
  /** Sets the deadline that the handler sees; 0 for none. The caller enforces it. */
  readonly timeoutMs: number;
}

export interface LocalCall {
  /** Settles when the handler has ended. An exception other than an `RpcError` is the `cause` of the error. */
  readonly ended: Promise<void>;
  abort(reason: RpcError): void;
}

const RESERVED_MS = 1_000;
const SLICE_MS = 10;
