import { CLOSE_CODES, LIMITS, type PeerIdentity, type SocketAddress } from '../../base/index.js';
import {
  type CloseReason,
  type Connection,
  type ConnectionHandler,
  type ConnectionState,
  SILENT_STREAM_HANDLER,
  type StreamHandler,
  type TrafficClass,
} from '../connection.js';
import type { BufferAccount } from '../quic/buffer-budget.js';
import type { ConnectionStatus, StreamOrder, ThreadEvent } from './messages.js';
import type { ThreadEndpoint } from './thread-endpoint.js';
import { ThreadStream } from './thread-stream.js';

/** A connection whose socket and encryption are in another thread. */
export class ThreadConnection implements Connection {
  readonly number: number;
  readonly initiator: boolean;
  readonly buffers: BufferAccount;
  readonly earlyData = false;
  remote: SocketAddress;
  state: ConnectionState = 'connecting';
  resumed = false;
  peer: PeerIdentity | undefined;
  heardMs: number;
  unsentBytes = 0;
  private rtt = 0;
  private readonly opened = { bidirectional: 0, unidirectional: 0 };
  private readonly openMax = { bidirectional: 0, unidirectional: 0 };
  private readonly streams = new Map<number, ThreadStream>();
  private readonly endpoint: ThreadEndpoint;
  private readonly handler: ConnectionHandler;

  constructor(
    endpoint: ThreadEndpoint,
    number: number,
    initiator: boolean,
    remote: SocketAddress,
    accept: (connection: Connection) => ConnectionHandler,
    status?: ConnectionStatus,
  ) {
    this.endpoint = endpoint;
    this.number = number;
    this.initiator = initiator;
    this.remote = remote;
    this.heardMs = endpoint.clock.nowMs();
    this.buffers = endpoint.buffers.open(this);
    if (status !== undefined) this.update(status);
    this.handler = accept(this);
  }

  get local(): SocketAddress {
    return this.endpoint.address;
  }

  rttMs(): number {
    return this.rtt;
  }

  openStream(
    trafficClass: TrafficClass,
    handler: StreamHandler,
    options?: { readonly unidirectional?: boolean },
  ): ThreadStream | undefined {
    const unidirectional = options?.unidirectional === true;
    const kind = unidirectional ? 'unidirectional' : 'bidirectional';
    if (this.state !== 'open' || this.opened[kind] >= this.openMax[kind]) return undefined;
    const id = 4 * this.opened[kind] + (unidirectional ? 2 : 0) + (this.initiator ? 0 : 1);
    this.opened[kind] += 1;
    const stream = new ThreadStream(this, id, trafficClass, handler);
    this.streams.set(id, stream);
    this.order({ type: 'open', stream: id, trafficClass, unidirectional });
    return stream;
  }

  close(code: number, reason: string): void {
    this.refuse({ by: 'local', code, message: reason, reason: 'CLOSED', wasOpen: this.state === 'open' });
  }

  /** Closes the connection by a decision of this node, after everything that was written before. */
  refuse(reason: CloseReason): void {
    if (this.state === 'closed') return;
    for (const stream of this.streams.values()) stream.send();
    this.endpoint.order({ type: 'close', connection: this.number, code: reason.code, reason: reason.message });
    this.finish(reason);
  }

  /** The connection has ended. The handler hears of it once. */
  finish(reason: CloseReason): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    for (const stream of this.streams.values()) stream.connectionEnded();
    this.streams.clear();
    this.unsentBytes = 0;
    this.buffers.close();
    this.endpoint.forget(this);
    queueMicrotask(() => this.endpoint.guarded(() => this.handler.onClosed(this, reason)));
  }

  order(order: WithoutConnection<StreamOrder>, transferred?: ArrayBuffer): void {
    if (this.state !== 'closed') this.endpoint.order({ ...order, connection: this.number }, transferred);
  }

  credit(stream: ThreadStream, bytes: number): void {
    if (this.state !== 'closed') this.endpoint.credit(this.number, stream.id, bytes);
  }

  flush(stream: ThreadStream, now: boolean): void {
    this.endpoint.flush(stream, now);
  }

  /** Counts the unsent bytes of a stream again. Returns false if there are too many, which closes the connection. */
  countUnsent(stream: ThreadStream): boolean {
    const change = stream.unsentBytes - stream.countedBytes;
    stream.countedBytes += change;
    this.unsentBytes += change;
    this.buffers.change(change);
    if (this.state === 'closed') return false;
    if (this.unsentBytes <= LIMITS.connectionBufferBytesMax) return true;
    this.refuse({
      by: 'local',
      code: CLOSE_CODES.EXCESSIVE_LOAD,
      message: `more than ${LIMITS.connectionBufferBytesMax} bytes wait for a peer that does not read them`,
      reason: 'OVERLOADED',
      wasOpen: true,
    });
    return false;
  }

  forget(stream: ThreadStream): void {
    this.streams.delete(stream.id);
  }

  defer(run: () => void): void {
    this.endpoint.defer(run);
  }

  isTurnOver(): boolean {
    return this.endpoint.isTurnOver();
  }

  /** @param received the bytes to which `data` events refer */
  onEvent(event: ThreadEvent, received: Buffer): void {
    switch (event.type) {
      case 'accepted':
      case 'opened':
        this.remote = event.remote;
        this.update(event.state);
        this.state = 'open';
        this.handler.onOpen(this);
        return;
      case 'status':
        this.update(event.state);
        return;
      case 'closed':
        this.finish(event.reason);
        return;
      case 'stream':
        this.acceptStream(event.stream);
        return;
      default:
        this.onStreamEvent(event, received);
    }
  }

  private onStreamEvent(
    event: Extract<ThreadEvent, { readonly type: 'data' | 'reset' | 'stopped' | 'written' }>,
    received: Buffer,
  ): void {
    const stream = this.streams.get(event.stream);
    if (stream === undefined) return;
    if (event.type === 'data') stream.onData(received.subarray(event.start, event.end), event.fin);
    else if (event.type === 'written') stream.onWritten(event.bytes);
    else if (event.type === 'reset') stream.onReset(event.code);
    else stream.onStopped(event.code);
  }

  private acceptStream(id: number): void {
    const stream = new ThreadStream(this, id, 'data', SILENT_STREAM_HANDLER);
    this.streams.set(id, stream);
    stream.setHandler(this.handler.onStream(this, stream));
  }

  private update(status: ConnectionStatus): void {
    this.peer = status.peer;
    this.resumed = status.resumed;
    this.heardMs = status.heardMs;
    this.rtt = status.rttMs;
    this.openMax.bidirectional = status.bidirectionalMax;
    this.openMax.unidirectional = status.unidirectionalMax;
  }
}

type WithoutConnection<Order> = Order extends unknown ? Omit<Order, 'connection'> : never;
