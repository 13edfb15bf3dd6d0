import type { Clock, Logger, PeerIdentity, SocketAddress } from '../../base/index.js';
import { CLOSE_CODES, FixedQueue, SendBuffer } from '../../base/index.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import type { ConnectTarget, StreamEndpoint } from '../endpoint.js';
import { newEndpointCounters } from '../endpoint-counters.js';
import type { BufferBudget } from '../quic/buffer-budget.js';
import type { YoungGarbage } from '../quic/young-garbage.js';
import type { FromThread, ThreadEvent, ToThread } from './messages.js';
import { BLOCK_BYTES } from './outbox.js';
import { ThreadConnection } from './thread-connection.js';
import type { ThreadStream } from './thread-stream.js';

/** The way to the thread of an endpoint. */
export interface ThreadPort {
  post(orders: readonly ToThread[], transferred: readonly ArrayBuffer[]): void;
  onMessage(receive: (message: FromThread) => void): void;
  /** Called once if the thread ends. */
  onFailure(receive: (error: Error) => void): void;
  close(): void;
}

export interface ThreadEndpointParts {
  readonly port: Pick<ThreadPort, 'post' | 'close'>;
  readonly ready: Extract<FromThread, { readonly type: 'ready' }>;
  /** Limits what this thread holds for the connections. The other thread has a limit of its own. */
  readonly buffers: BufferBudget;
  /** Collects in this thread, where the messages of a transfer become garbage. */
  readonly garbage: YoungGarbage;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * An endpoint whose socket, encryption and congestion control run in another thread. So a long transfer takes time of this
 * thread's event loop only for its messages:
 *
 * ```
 *   main thread                       |  the thread
 *   RPC -- ThreadStream -- orders ----|--> EndpointHost -- QuicEndpoint -- UDP socket
 *                       <- events ----|--
 * ```
 *
 * Both sides collect what happens in a turn of their event loop and post it as one message. Long blocks of bytes change their
 * owner instead of being copied, and come back to be used again. There is no 0-RTT data: the handshake would not wait for this
 * thread.
 */
export class ThreadEndpoint implements StreamEndpoint {
  readonly address: SocketAddress;
  readonly identity: PeerIdentity;
  readonly segmentation: string;
  readonly counters = newEndpointCounters();
  readonly buffers: BufferBudget;
  readonly clock: Clock;
  private readonly port: ThreadEndpointParts['port'];
  private readonly logger: Logger;
  private readonly live = new Map<number, ThreadConnection>();
  /** Connections that this thread makes have even numbers, and those that the other one accepts odd ones. */
  private nextNumber = 0;
  private acceptHandler: ((connection: Connection) => ConnectionHandler) | undefined;
  private orders: ToThread[] = [];
  private transferred: ArrayBuffer[] = [];
  private readonly unsent = new Set<ThreadStream>();
  /** Whether `orders` has more than credits that can wait for the end of the present message. */
  private isPostDue = false;
  private readonly garbage: YoungGarbage;
  /** The message of the thread whose events are being handled, and those after it. */
  private present: Arrival | undefined;
  private readonly arrivals = new FixedQueue<Arrival>();
  private deferred: (() => void)[] = [];
  private isScheduled = false;
  private turnEndMs = 0;
  private closing: Promise<void> | undefined;
  private ended: () => void = () => undefined;

  constructor(parts: ThreadEndpointParts) {
    const { port, ready } = parts;
    this.port = port;
    this.address = ready.address;
    this.identity = ready.identity;
    this.segmentation = ready.segmentation;
    this.buffers = parts.buffers;
    this.garbage = parts.garbage;
    this.clock = parts.clock;
    this.logger = parts.logger;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.acceptHandler = accept;
    this.order({ type: 'listen' });
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const connection = new ThreadConnection(this, this.nextNumber, true, target.address, () => handler);
    this.nextNumber += 2;
    this.live.set(connection.number, connection);
    if (this.closing !== undefined) connection.close(CLOSE_CODES.NONE, 'the endpoint is closed');
    else this.order({ type: 'connect', connection: connection.number, target });
    return connection;
  }

  setTicketKey(key: Uint8Array): void {
    this.order({ type: 'ticketKey', key });
  }

  denyCertificates(fingerprints: readonly string[]): void {
    this.order({ type: 'deny', fingerprints });
  }

  connections(): Iterable<Connection> {
    return this.live.values();
  }

  close(reason?: string): Promise<void> {
    this.closing ??= this.end(reason);
    return this.closing;
  }

  // For its connections

  /** Posts an order at the end of this turn, together with all others. */
  order(order: ToThread, transferred?: ArrayBuffer): void {
    this.orders.push(order);
    if (transferred !== undefined) this.transferred.push(transferred);
    if (order.type === 'write') this.garbage.count(order.end - order.start);
    this.isPostDue = true;
    this.schedule();
  }

  /** Lets the thread read so many bytes more of a stream. */
  credit(connection: number, stream: number, bytes: number): void {
    const last = this.orders.at(-1);
    if (last?.type === 'read' && last.connection === connection && last.stream === stream) last.bytes += bytes;
    else this.orders.push({ type: 'read', connection, stream, bytes });
    this.garbage.count(bytes);
    this.isPostDue ||= this.present === undefined;
    this.schedule();
  }

  /** Posts the bytes of the stream at the end of this turn, or now. */
  flush(stream: ThreadStream, now: boolean): void {
    this.unsent.add(stream);
    if (now) this.post();
    else this.schedule();
  }

  forget(connection: ThreadConnection): void {
    this.live.delete(connection.number);
  }

  /** Calls `run` in the next turn. */
  defer(run: () => void): void {
    this.deferred.push(run);
    this.schedule();
  }

  isTurnOver(): boolean {
    return this.clock.nowMs() >= this.turnEndMs;
  }

  /** Runs code of a connection's user. An error in it must not end the process. */
  guarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.logger.error({ error: error instanceof Error ? error.stack : String(error) }, 'a connection failed');
    }
  }

  /** Takes a message of the thread. */
  onMessage(message: FromThread): void {
    if (message.type === 'ended') this.ended();
    else if (message.type === 'turn') {
      Object.assign(this.counters, message.counters);
      for (const block of message.spent) SendBuffer.recycle(block);
      const { events, received } = message;
      const arrival = { events, received: received === undefined ? NOTHING : Buffer.from(received), handled: 0 };
      if (this.present !== undefined) this.arrivals.push(arrival);
      else {
        this.present = arrival;
        this.schedule();
      }
    }
  }

  /** Handles events for a short time. The rest waits for the next turn, so that the readers of messages can run in between. */
  private handleEvents(): void {
    let bytes = 0;
    for (let arrival = this.present; arrival !== undefined; arrival = this.present) {
      const { events, received } = arrival;
      const event = events[arrival.handled];
      if (event === undefined) {
        this.finishArrival(received);
        continue;
      }
      if (bytes >= TURN_BYTES || (bytes > 0 && this.isTurnOver())) {
        this.schedule();
        return;
      }
      arrival.handled += 1;
      bytes += 1 + (event.type === 'data' ? event.end - event.start : 0);
      this.guarded(() => this.onEvent(event, received));
    }
  }

  private finishArrival(received: Buffer): void {
    this.present = this.arrivals.shift();
    this.isPostDue = true;
    if (received.length !== BLOCK_BYTES) return;
    const block = received.buffer as ArrayBuffer;
    this.orders.push({ type: 'reuse', block });
    this.transferred.push(block);
  }

  private onEvent(event: ThreadEvent, received: Buffer): void {
    if (event.type === 'accepted') {
      const accept = this.acceptHandler;
      if (accept === undefined || this.closing !== undefined) return;
      const { connection, remote, state } = event;
      this.live.set(connection, new ThreadConnection(this, connection, false, remote, accept, state));
    }
    this.live.get(event.connection)?.onEvent(event, received);
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.endTurn);
  }

  private readonly endTurn = (): void => {
    this.isScheduled = false;
    this.turnEndMs = this.clock.nowMs() + TURN_MS;
    if (this.deferred.length > 0) {
      const { deferred } = this;
      this.deferred = [];
      for (const run of deferred) this.guarded(run);
    }
    this.handleEvents();
    this.post();
    this.garbage.collectIfDue();
  };

  private post(): void {
    for (const stream of this.unsent) stream.send();
    this.unsent.clear();
    if (!this.isPostDue) return;
    this.isPostDue = false;
    if (this.orders.length === 0) return;
    const { orders, transferred } = this;
    this.orders = [];
    this.transferred = [];
    this.port.post(orders, transferred);
  }

  private async end(reason?: string): Promise<void> {
    const ended = new Promise<void>((resolve) => {
      this.ended = resolve;
    });
    for (const connection of [...this.live.values()]) {
      connection.close(CLOSE_CODES.GOING_AWAY, reason ?? 'the endpoint is closed');
    }
    this.order({ type: 'end', reason });
    this.post();
    await ended;
    this.port.close();
  }

  /** Ends all connections, because the thread has ended. */
  onFailure(error: Error): void {
    this.ended();
    if (this.closing === undefined)
      this.logger.error({ error: error.message }, 'the thread for bulk traffic has ended');
    this.closing ??= Promise.resolve();
    for (const connection of [...this.live.values()]) {
      const wasOpen = connection.state === 'open';
      const reason = wasOpen ? 'CONNECTION_LOST' : 'CONNECT_FAILED';
      connection.finish({
        by: 'transport',
        code: 0,
        message: `its thread has ended: ${error.message}`,
        reason,
        wasOpen,
      });
    }
  }
}

/** A message of the thread. */
interface Arrival {
  readonly events: readonly ThreadEvent[];
  readonly received: Buffer;
  /** How many of the events were handled. */
  handled: number;
}

const NOTHING = Buffer.alloc(0);
/** How much connections may read in a turn of the event loop. More would make a `MessageQueue` pause its stream. */
const TURN_BYTES = 192 * 1024;
/** How long connections may read in a turn of the event loop. */
const TURN_MS = 1;
