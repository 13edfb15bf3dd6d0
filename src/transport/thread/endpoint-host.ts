import type { ConnectionHandler } from '../connection.js';
import type { QuicEndpoint } from '../quic/endpoint.js';
import { HostedConnection } from './hosted-connection.js';
import type { FromThread, ThreadEvent, ToThread } from './messages.js';
import { Outbox } from './outbox.js';

type Post = (message: FromThread, transferred: readonly ArrayBuffer[]) => void;

/** Runs in the thread: carries out the orders of a `ThreadEndpoint` with a real endpoint, and tells what happens there. */
export class EndpointHost {
  private readonly endpoint: QuicEndpoint;
  private readonly post: Post;
  private readonly hosted = new Map<number, HostedConnection>();
  private nextNumber = 1;
  private readonly outbox = new Outbox();
  /** How many received bytes were waiting at the end of the last turn. */
  private seenBytes = 0;
  private isScheduled = false;
  private readonly statusTimer: NodeJS.Timeout;

  constructor(endpoint: QuicEndpoint, post: Post) {
    this.endpoint = endpoint;
    this.post = post;
    this.statusTimer = setInterval(() => this.tellAll(), STATUS_MS);
    this.statusTimer.unref();
  }

  carryOut(orders: readonly ToThread[]): void {
    for (const order of orders) this.carryOutOne(order);
  }

  /** Posts an event at the end of this turn, together with all others. */
  emit(event: ThreadEvent): void {
    this.outbox.add(event);
    this.schedule();
  }

  /** Like `emit`, for received bytes. They are copied. */
  emitData(connection: number, stream: number, data: Buffer, fin: boolean): void {
    if (!this.outbox.hasRoom(data.length)) this.postAll();
    this.outbox.addData(connection, stream, data, fin);
    this.schedule();
  }

  /** Returns a block to the main thread with the next message, if it is long enough to be used again. */
  readonly giveBack = (block: ArrayBuffer): void => {
    if (block.byteLength >= REUSED_BYTES_MIN) this.outbox.addSpent(block);
  };

  forget(connection: HostedConnection): void {
    this.hosted.delete(connection.number);
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.endTurn);
  }

  private carryOutOne(order: ToThread): void {
    switch (order.type) {
      case 'listen':
        this.endpoint.listen(() => this.accept());
        return;
      case 'connect': {
        const hosted = this.add(order.connection);
        hosted.connection = this.endpoint.connect(order.target, hosted);
        return;
      }
      case 'close': {
        this.hosted.get(order.connection)?.close(order.code, order.reason);
        return;
      }
      case 'ticketKey':
        this.endpoint.setTicketKey(order.key);
        return;
      case 'deny':
        this.endpoint.denyCertificates(order.fingerprints);
        return;
      case 'reuse':
        this.outbox.reuse(order.block);
        return;
      case 'end':
        void this.end(order.reason);
        return;
      default:
        this.hosted.get(order.connection)?.carryOut(order);
    }
  }

  private accept(): ConnectionHandler {
    const hosted = this.add(this.nextNumber);
    this.nextNumber += 2;
    return hosted;
  }

  private add(number: number): HostedConnection {
    const hosted = new HostedConnection(this, number);
    this.hosted.set(number, hosted);
    return hosted;
  }

  private async end(reason: string | undefined): Promise<void> {
    clearInterval(this.statusTimer);
    await this.endpoint.close(reason);
    this.postAll();
    this.post({ type: 'ended' }, []);
  }

  private tellAll(): void {
    for (const connection of this.hosted.values()) connection.tellStatus();
    if (!this.outbox.isEmpty) this.schedule();
  }

  /** While each turn brings many more bytes, they wait until their block is full. */
  private readonly endTurn = (): void => {
    this.isScheduled = false;
    const { receivedBytes, isUrgent } = this.outbox;
    const isStreaming = !isUrgent && receivedBytes - this.seenBytes >= STREAMING_BYTES;
    this.seenBytes = receivedBytes;
    if (isStreaming) this.schedule();
    else this.postAll();
  };

  private postAll(): void {
    const { outbox } = this;
    if (outbox.isEmpty) return;
    const counters = outbox.hasNews ? this.endpoint.counters : undefined;
    const { events, received, spent } = outbox.take();
    this.seenBytes = 0;
    this.post(
      { type: 'turn', events, received, spent, counters },
      received === undefined ? spent : [received, ...spent],
    );
  }
}

/** A turn that brings so many bytes belongs to a transfer. */
const STREAMING_BYTES = 8 * 1024;
/** The smallest blocks that `SendBuffer` uses again. */
const REUSED_BYTES_MIN = 1024 * 1024;
const STATUS_MS = 100;
