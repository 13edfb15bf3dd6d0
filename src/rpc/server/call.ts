import type { RpcError, SocketAddress } from '../../base/index.js';
import type { CallPeer } from '../access-policy.js';
import type { CallContext, Headers } from '../service.js';
import type { Heartbeats } from './heartbeats.js';
import type { CallHost } from './host.js';
import type { ServedMethod } from './method-table.js';

const NO_HEADERS: Headers = Object.freeze({});

/**
 * A call at the server, and the context of its handler. The parts that few handlers use (signal, values, reply headers)
 * are created at their first use.
 */
export class ServerCall implements CallContext {
  readonly served: ServedMethod;
  readonly callId: number;
  /** On the server's clock; `Infinity` for a call without a deadline. */
  readonly deadlineMs: number;
  readonly headers: Headers;
  /** When the call arrived, on the server's clock. */
  readonly startedMs: number;
  /** How long the handler took; 0 while it runs. */
  durationMs = 0;
  readonly earlyData: boolean;
  readonly peer: CallPeer;
  replyHeaders: Record<string, string> | undefined = undefined;
  /** Bytes of its messages that the handler has, or that wait for it. `countedBytes` of them count as memory of the node. */
  messageBytes = 0;
  countedBytes = 0;
  /** The call has been answered, or nobody waits for the answer any more. */
  done = false;
  private readonly host: Pick<CallHost, 'connection' | 'peerCalls' | 'server'>;
  private readonly nowMs: () => number;
  private readonly heartbeats: Heartbeats | undefined;
  private controller: AbortController | undefined = undefined;
  private contextValues: Map<unknown, unknown> | undefined = undefined;
  private abortReason: RpcError | undefined = undefined;

  constructor(
    served: ServedMethod,
    callId: number,
    deadlineMs: number,
    headers: Headers | undefined,
    host: Pick<CallHost, 'connection' | 'peer' | 'peerCalls' | 'server'>,
    startedMs: number,
    nowMs: () => number,
    heartbeats: Heartbeats | undefined,
  ) {
    this.served = served;
    this.callId = callId;
    this.deadlineMs = deadlineMs;
    this.headers = headers ?? NO_HEADERS;
    this.host = host;
    this.peer = host.peer;
    this.startedMs = startedMs;
    this.earlyData = host.connection.earlyData;
    this.nowMs = nowMs;
    this.heartbeats = heartbeats;
  }

  get method(): string {
    return this.served.name;
  }

  get remote(): SocketAddress {
    return this.host.connection.remote;
  }

  get unsentBytes(): number {
    const { connection, peerCalls } = this.host;
    return connection.unsentBytes + peerCalls.compressedBytes;
  }

  get client(): CallContext['client'] {
    return this.host.server.clientFor(this);
  }

  get deadline(): number | undefined {
    return this.deadlineMs === Number.POSITIVE_INFINITY ? undefined : this.deadlineMs;
  }

  get signal(): AbortSignal {
    if (this.controller === undefined) {
      this.controller = new AbortController();
      if (this.abortReason !== undefined) this.controller.abort(this.abortReason);
    }
    return this.controller.signal;
  }

  get values(): Map<unknown, unknown> {
    this.contextValues ??= new Map();
    return this.contextValues;
  }

  remainingMs(): number | undefined {
    return this.deadlineMs === Number.POSITIVE_INFINITY ? undefined : Math.max(0, this.deadlineMs - this.nowMs());
  }

  setHeader(name: string, value: string): void {
    this.replyHeaders ??= {};
    this.replyHeaders[name.toLowerCase()] = value;
  }

  heartbeat(intervalMs: number): boolean {
    if (!this.done) this.heartbeats?.startFor(this.callId, intervalMs);
    return this.heartbeats !== undefined;
  }

  /** Tells the handler that nobody waits any more. */
  abort(reason: RpcError): void {
    if (this.done) return;
    this.done = true;
    this.abortReason = reason;
    this.controller?.abort(reason);
  }
}
