import { type Clock, Denque, type LoopBudget } from '../../../base/index.js';
import { setImmediate } from '../../../system/index.js';
import { DatagramBacklog, SOCKET_BATCH } from './backlog.js';
import { MessageMemory } from './message-memory.js';

/**
 * Shares the CPU time for received datagrams fairly among peers. All connections with one certificate count as one
 * peer, and so do all unauthenticated ones.
 *
 * A peer's datagrams are handled on arrival until they have used up their slice of an event-loop iteration. The rest
 * are queued in memory, and handled round-robin at the end of iterations:
 *
 * ```
 * socket --> a1 a2 a3 b1 a4 a5   handled on arrival: a1 a2 b1     end of iteration: a3, next iteration ...
 *                                queued for a:       a3 a4 a5
 * ```
 *
 * So a peer that floods the node delays only itself. Otherwise everyone would wait behind it in the socket buffer, a
 * single queue that holds 10,000 small datagrams. Node.js reads only 32 of them per iteration. So while there are more,
 * most iterations are short: they skip the queued datagrams.
 */
export class DatagramInbox<Connection extends { readonly peerQueue: PeerQueue }> {
  /** The queue shared by all connections whose peer is not authenticated yet. */
  readonly unauthenticated = new PeerQueue();
  /** @internal */
  readonly backlog: DatagramBacklog;
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly handle: DatagramHandler<Connection>;
  private readonly memory: MessageMemory;
  private readonly queues = new Map<string, PeerQueue>();
  /** The peers with queued datagrams, in round-robin order. */
  private readonly waiting: PeerQueue[] = [];
  private iteration = 0;
  private arrivedInIteration = 0;
  private isScheduled = false;
  /** Whether this event-loop iteration is short, because more datagrams are probably in the socket buffer. */
  isShortIteration = false;
  /** How many consecutive iterations were short. */
  private shortIterations = 0;
  /** The GRO message being received, and how many consecutive bytes of it went to `messageQueue`. */
  private message: ArrayBufferLike | undefined;
  private messageQueue: PeerQueue | undefined;
  private messageBytes = 0;

  /** @param handle must not throw */
  constructor(clock: Clock, budget: LoopBudget, handle: DatagramHandler<Connection>, isBulk = false) {
    this.clock = clock;
    this.budget = budget;
    this.handle = handle;
    this.memory = new MessageMemory(isBulk);
    this.backlog = new DatagramBacklog(clock);
  }

  /** Call it for every read from the socket, even if its datagrams are not added. @internal */
  onRead(): void {
    this.backlog.onRead();
    if (!this.isScheduled) this.schedule();
  }

  /** The queue of a certificate, shared by all its connections. */
  queueOf(fingerprint: string): PeerQueue {
    let queue = this.queues.get(fingerprint);
    if (queue === undefined) {
      if (this.queues.size >= QUEUES_MAX) this.queues.clear();
      queue = new PeerQueue();
      this.queues.set(fingerprint, queue);
    }
    return queue;
  }

  /**
   * Handles a datagram now or later. Returns false if it is dropped because the peer's queue is full.
   *
   * @param isLast false if more datagrams from the same read follow
   * @param segmentBytes the size of each but the last, if the buffer holds several datagrams
   */
  add(connection: Connection, datagram: Buffer, isLast: boolean, segmentBytes: number = datagram.length): boolean {
    const { peerQueue: queue } = connection;
    this.arrivedInIteration += 1;
    if (!this.isScheduled) this.schedule();
    const isWhole = this.endsWholeMessage(queue, datagram, isLast);
    if (queue.iteration !== this.iteration) {
      queue.iteration = this.iteration;
      queue.spentMs = 0;
    }
    if (queue.datagrams.length === 0 && queue.spentMs < this.budget.sliceMs('peerDatagrams')) {
      this.run(queue, { connection, datagram, segmentBytes, isLast, isWhole });
      return true;
    }
    const bytes = datagram.length + OVERHEAD_BYTES;
    if (queue.bytes + bytes > PEER_BYTES_MAX) return false;
    if (queue.datagrams.length === 0) this.waiting.push(queue);
    queue.datagrams.push({ connection, datagram, segmentBytes, isLast, isWhole });
    queue.bytes += bytes;
    return true;
  }

  /**
   * Whether the datagram ends a message that belongs entirely to this peer, whose memory can then be freed. Datagrams
   * of other peers, or of the other protocol on the port, may be needed for longer.
   */
  private endsWholeMessage(queue: PeerQueue, { buffer, length }: Buffer, isLast: boolean): boolean {
    if (buffer !== this.message || queue !== this.messageQueue) this.messageBytes = 0;
    this.messageBytes += length;
    this.message = isLast ? undefined : buffer;
    this.messageQueue = queue;
    return isLast && this.messageBytes === buffer.byteLength;
  }

  private schedule(): void {
    this.isScheduled = true;
    setImmediate(this.endIteration);
  }

  /** Handles queued datagrams for a short time, so that the event loop soon returns to newly arriving ones. */
  private readonly endIteration = (): void => {
    const { waiting, clock } = this;
    const hasUnread = this.backlog.onIterationEnd();
    const hasMore = hasUnread || this.arrivedInIteration >= SOCKET_BATCH;
    this.isShortIteration = hasMore && this.shortIterations < SHORT_ITERATIONS_MAX;
    this.shortIterations = this.isShortIteration ? this.shortIterations + 1 : 0;
    this.isScheduled = false;
    this.arrivedInIteration = 0;
    this.iteration += 1;
    if (this.isShortIteration || hasUnread) this.schedule();
    if (waiting.length === 0 || this.isShortIteration) return;
    const endMs = clock.nowMs() + this.budget.sliceMs('datagramBacklog');
    do {
      const queue = waiting.shift() as PeerQueue;
      queue.spentMs = 0;
      while (queue.datagrams.length > 0 && queue.spentMs < WAITING_PEER_MS) this.runNext(queue);
      if (queue.datagrams.length > 0) waiting.push(queue);
    } while (waiting.length > 0 && clock.nowMs() < endMs);
    if (waiting.length > 0 && !this.isScheduled) this.schedule();
  };

  private runNext(queue: PeerQueue): void {
    const next = queue.datagrams.shift() as QueuedDatagram;
    queue.bytes -= next.datagram.length + OVERHEAD_BYTES;
    this.run(queue, next);
  }

  private run(queue: PeerQueue, { connection, datagram, segmentBytes, isLast, isWhole }: QueuedDatagram): void {
    const startMs = this.clock.nowMs();
    this.handle(connection as Connection, datagram, isLast, segmentBytes);
    if (isWhole) this.memory.release(datagram, startMs);
    const tookMs = this.clock.nowMs() - startMs;
    queue.spentMs += tookMs;
    this.budget.spend('peerDatagrams', tookMs);
  }
}

/** The {@link DatagramInbox}'s queue and time accounting for one peer. */
export class PeerQueue {
  readonly datagrams = new Denque<QueuedDatagram>();
  /** The memory used by queued datagrams. */
  bytes = 0;
  /** The time spent on this peer's datagrams in the numbered `iteration`. */
  spentMs = 0;
  iteration = 0;
  /** The time that this peer's connections spent reading and sending at the end of iteration number `sendIteration`. */
  sendMs = 0;
  sendIteration = 0;
}

interface QueuedDatagram {
  /** The connection that was passed to `add`. */
  readonly connection: unknown;
  readonly datagram: Buffer;
  readonly segmentBytes: number;
  readonly isLast: boolean;
  /** Whether its message's memory can be freed afterwards. */
  readonly isWhole: boolean;
}

type DatagramHandler<Connection> = (
  connection: Connection,
  datagram: Buffer,
  isLast: boolean,
  segmentBytes: number,
) => void;

/** How long one peer's queued datagrams are handled before moving on to the next peer. */
const WAITING_PEER_MS = 0.5;
const SHORT_ITERATIONS_MAX = 7;
/** More than a connection has in flight. Beyond it, the peer has to retransmit, as with a full socket buffer. */
export const PEER_BYTES_MAX = 16 * 1024 * 1024;
/** The approximate memory overhead of a datagram in Node.js. */
export const OVERHEAD_BYTES = 512;
const QUEUES_MAX = 65_536;
