import { type Clock, FixedQueue, type LoopBudget } from '../../../base/index.js';
import { freeMemory } from './datagram-socket.js';

/**
 * Shares the processor time for received datagrams among the peers. A peer is everyone with one certificate, or all those
 * together who have not shown one yet.
 *
 * The datagrams of a peer are handled as they arrive until they have used up their slice of an event-loop iteration.
 * The others wait in memory, and are handled at the end of the turns, when the peers take turns too:
 *
 * ```
 *   socket --> a1 a2 a3 b1 a4 a5   handled at once: a1 a2 b1     the turn ends: a3, next turn ...
 *                                  a waits:         a3 a4 a5
 * ```
 *
 * So a peer that floods the node waits for itself. Without this, all would wait behind it in the socket's buffer, which is
 * one queue with room for ten thousand small datagrams. Node.js reads only 32 of them in a turn. So while there are more, most
 * turns are short: they do nothing for those who wait.
 */
export class Inbox<Connection extends { readonly inboxPlace: InboxPlace }> {
  /** The place of all connections whose peer has not shown a certificate. */
  readonly strangers = new InboxPlace();
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly handle: DatagramHandler<Connection>;
  private readonly places = new Map<string, InboxPlace>();
  /** The peers whose datagrams wait. The first one is next. */
  private readonly waiting: InboxPlace[] = [];
  private turn = 0;
  private arrivedInTurn = 0;
  private isScheduled = false;
  /** Whether this turn is short, because others probably wait in the socket's buffer. */
  isShortTurn = false;
  /** How many turns in a row were short. */
  private shortTurns = 0;
  /** The message whose datagrams arrive now, and how many bytes of it went to the place `messagePlace` in a row. */
  private message: ArrayBufferLike | undefined;
  private messagePlace: InboxPlace | undefined;
  private messageBytes = 0;

  /** @param handle must not throw */
  constructor(clock: Clock, budget: LoopBudget, handle: DatagramHandler<Connection>) {
    this.clock = clock;
    this.budget = budget;
    this.handle = handle;
  }

  /** The place of a certificate, which all of its connections share. */
  placeOf(fingerprint: string): InboxPlace {
    let place = this.places.get(fingerprint);
    if (place === undefined) {
      if (this.places.size >= PLACES_MAX) this.places.clear();
      place = new InboxPlace();
      this.places.set(fingerprint, place);
    }
    return place;
  }

  /**
   * Handles a datagram now or later. Returns false if it is dropped, because too many of this peer wait.
   *
   * @param isLast false if others have arrived together with it, which follow
   * @param segmentBytes the size of each but the last, if the buffer holds several datagrams
   */
  add(connection: Connection, datagram: Buffer, isLast: boolean, segmentBytes: number = datagram.length): boolean {
    const { inboxPlace: place } = connection;
    this.arrivedInTurn += 1;
    if (!this.isScheduled) this.schedule();
    const isWhole = this.endsWholeMessage(place, datagram, isLast);
    if (place.turn !== this.turn) {
      place.turn = this.turn;
      place.spentMs = 0;
    }
    if (place.datagrams.length === 0 && place.spentMs < this.budget.sliceMs('peerDatagrams')) {
      this.run(place, { connection, datagram, segmentBytes, isLast, isWhole });
      return true;
    }
    const bytes = datagram.length + OVERHEAD_BYTES;
    if (place.bytes + bytes > PEER_BYTES_MAX) return false;
    if (place.datagrams.length === 0) this.waiting.push(place);
    place.datagrams.push({ connection, datagram, segmentBytes, isLast, isWhole });
    place.bytes += bytes;
    return true;
  }

  /**
   * Whether the datagram is the last of a message that belongs to this place alone. Then nobody needs the memory of the message
   * after it. Datagrams of other peers, and those of the other protocol on the port, may have to wait for longer.
   */
  private endsWholeMessage(place: InboxPlace, { buffer, length }: Buffer, isLast: boolean): boolean {
    if (buffer !== this.message || place !== this.messagePlace) this.messageBytes = 0;
    this.messageBytes += length;
    this.message = isLast ? undefined : buffer;
    this.messagePlace = place;
    return isLast && this.messageBytes === buffer.byteLength;
  }

  private schedule(): void {
    this.isScheduled = true;
    setImmediate(this.endTurn);
  }

  /** Handles datagrams that wait, for a short time, so that the event loop soon gets to those that arrive. */
  private readonly endTurn = (): void => {
    const { waiting, clock } = this;
    const hasMore = this.arrivedInTurn >= SOCKET_BATCH;
    this.isShortTurn = hasMore && this.shortTurns < SHORT_TURNS_MAX;
    this.shortTurns = this.isShortTurn ? this.shortTurns + 1 : 0;
    this.isScheduled = false;
    this.arrivedInTurn = 0;
    this.turn += 1;
    if (this.isShortTurn) this.schedule();
    if (waiting.length === 0 || this.isShortTurn) return;
    const endMs = clock.nowMs() + this.budget.sliceMs('datagramBacklog');
    do {
      const place = waiting.shift() as InboxPlace;
      place.spentMs = 0;
      while (place.datagrams.length > 0 && place.spentMs < WAITING_PEER_MS) this.runNext(place);
      if (place.datagrams.length > 0) waiting.push(place);
    } while (waiting.length > 0 && clock.nowMs() < endMs);
    if (waiting.length > 0) this.schedule();
  };

  private runNext(place: InboxPlace): void {
    const next = place.datagrams.shift() as Arrived;
    place.bytes -= next.datagram.length + OVERHEAD_BYTES;
    this.run(place, next);
  }

  private run(place: InboxPlace, { connection, datagram, segmentBytes, isLast, isWhole }: Arrived): void {
    const startMs = this.clock.nowMs();
    this.handle(connection as Connection, datagram, isLast, segmentBytes);
    if (isWhole) freeMemory(datagram);
    const tookMs = this.clock.nowMs() - startMs;
    place.spentMs += tookMs;
    this.budget.spend('peerDatagrams', tookMs);
  }
}

/** What the {@link Inbox} knows of one peer. */
export class InboxPlace {
  readonly datagrams = new FixedQueue<Arrived>();
  /** Memory for the datagrams that wait. */
  bytes = 0;
  /** The time that the datagrams of this peer have taken in turn number `turn`. */
  spentMs = 0;
  turn = 0;
  /** The time that the connections of this peer have taken at the end of turn number `sendTurn`, to read and to send. */
  sendMs = 0;
  sendTurn = 0;
}

interface Arrived {
  /** The connection that was given to `add`. */
  readonly connection: unknown;
  readonly datagram: Buffer;
  readonly segmentBytes: number;
  readonly isLast: boolean;
  /** Whether the memory of its message can be freed after it. */
  readonly isWhole: boolean;
}

type DatagramHandler<Connection> = (
  connection: Connection,
  datagram: Buffer,
  isLast: boolean,
  segmentBytes: number,
) => void;

/** How long the waiting datagrams of one peer are handled before those of the next. */
const WAITING_PEER_MS = 0.5;
const SHORT_TURNS_MAX = 7;
/** Node.js reads at most this many datagrams from a socket before other events get their turn. */
const SOCKET_BATCH = 32;
/** More than a connection has in flight. Beyond it, the peer has to send again, as with a full socket buffer. */
const PEER_BYTES_MAX = 16 * 1024 * 1024;
/** About what Node.js keeps for a datagram beside its bytes. */
const OVERHEAD_BYTES = 512;
const PLACES_MAX = 65_536;
