import { LIMITS } from '../../../base/index.js';
import { timeoutOf } from '../../overload/load-shedder.js';
import type { Congestion } from './congestion.js';
import type { Transfer, UploadTicket } from './ticket.js';

/**
 * Decides when the next request may leave the queue. It waits only while those before it keep the link busy, so neither a slow
 * producer nor a handler that does not read delays it.
 *
 * The transport divides the link by stream, so a single turn would lose half of it to one *rival*: a long transfer that is not
 * queued, such as one without a deadline. Alongside rivals, several turns therefore run concurrently.
 */
export class Turns {
  private readonly turns = new Map<UploadTicket, Turn>();
  /** The open streams that have no turn. */
  private readonly others = new Set<Transfer>();
  private rivals = 0;
  private concurrency = 1;
  /** What the turns have sent since the last poll, and between the last two. */
  private progressBytes = 0;
  private polledBytes = 0;

  /** Whether rivals take so much of the link that the calls might do better without the queue. */
  get isOutnumbered(): boolean {
    return this.concurrency < (TURNS_PER_RIVAL / 2) * this.rivals;
  }

  /** Whether no stream has anything to send. */
  get isLinkIdle(): boolean {
    const ofTurns = [...this.turns.keys()].map(({ transfer }) => transfer);
    return [...ofTurns, ...this.others].every((transfer) => transfer?.unsentBytes === 0);
  }

  /** @param account is charged for the bytes that the request sends */
  begin(upload: UploadTicket, congestion: Congestion, account: Turn['account'], nowMs: number): void {
    const { concurrency } = this;
    const backlogBytes = upload.knownBytes;
    this.turns.set(upload, {
      congestion,
      account,
      concurrency,
      beganMs: nowMs,
      sentBytes: 0,
      idlePolls: 0,
      backlogBytes,
    });
  }

  onOpened(upload: UploadTicket, transfer: Transfer): void {
    if (!this.turns.has(upload)) {
      this.others.add(transfer);
      return;
    }
    // A succession of streams of the class `data` starves bulk transfers. A turn must neither cause that nor suffer it.
    const yields = !this.isOutnumbered && [...this.others].every((other) => other.isBulk || other.unsentBytes === 0);
    for (const holder of this.turns.keys()) holder.transfer?.setBulk(yields);
  }

  onEnd(upload: UploadTicket, nowMs: number): void {
    if (upload.transfer !== undefined) this.others.delete(upload.transfer);
    const turn = this.turns.get(upload);
    if (turn === undefined) return;
    this.charge(upload, turn);
    this.turns.delete(upload);
    this.rivals = [...this.others].filter(isRival).length;
    const hadTimeToSpare = nowMs - turn.beganMs < timeoutOf(upload) / 2;
    const mayGrow = hadTimeToSpare && turn.concurrency <= TURNS_PER_RIVAL * this.rivals;
    this.concurrency = Math.max(1, turn.concurrency + (mayGrow ? 1 : -1));
  }

  /** Reads the progress of the streams, which report no event when they have been sent. */
  poll(): void {
    for (const [upload, turn] of this.turns) {
      const { transfer } = upload;
      if (transfer === undefined) continue;
      turn.idlePolls = transfer.sentBytes > turn.sentBytes ? 0 : turn.idlePolls + 1;
      turn.backlogBytes = backlogOf(transfer, turn.idlePolls);
      this.charge(upload, turn);
      if (turn.sentBytes > turn.congestion.turnBytesMax) {
        this.turns.delete(upload);
        this.others.add(transfer);
      }
    }
    this.polledBytes = this.progressBytes;
    this.progressBytes = 0;
  }

  /** Whether a request may start. It does not wait for those with a much longer timeout, whose turn could outlast it. */
  isFreeFor(timeoutMs: number): boolean {
    let sending = 0;
    let backlogBytes = 0;
    for (const [upload, turn] of this.turns) {
      if (turn.backlogBytes === 0 || timeoutOf(upload) > 2 * timeoutMs) continue;
      sending += 1;
      backlogBytes += turn.backlogBytes;
    }
    // A fast link must not run dry before the next poll.
    return sending < this.concurrency || backlogBytes < OVERLAP_BYTES + 2 * this.polledBytes;
  }

  private charge({ transfer }: UploadTicket, turn: Turn): void {
    const bytes = (transfer?.sentBytes ?? 0) - turn.sentBytes;
    turn.sentBytes += bytes;
    turn.account.servedBytes += bytes;
    this.progressBytes += bytes;
  }
}

interface Turn {
  readonly congestion: Congestion;
  readonly account: { servedBytes: number };
  readonly beganMs: number;
  /** The limit when it began, on which its duration is evidence. */
  readonly concurrency: number;
  sentBytes: number;
  /** The number of polls since it has last sent anything. */
  idlePolls: number;
  /** The bytes that waited for the link at the last poll. */
  backlogBytes: number;
}

function isRival({ sentBytes, unsentBytes, isBlocked }: Transfer): boolean {
  return unsentBytes > 0 && sentBytes + unsentBytes > LIMITS.transferBytes && !isBlocked;
}

function backlogOf({ unsentBytes, isBlocked }: Transfer, idlePolls: number): number {
  if (idlePolls === 0 || unsentBytes === 0) return unsentBytes;
  if (isBlocked && idlePolls > WRITE_POLLS_MAX) return 0;
  // However little is left of a request that waits for the link, later ones of a higher class must not starve it.
  return Number.POSITIVE_INFINITY;
}

/** Over TCP, every write seems blocked for a few event-loop iterations. */
const WRITE_POLLS_MAX = 4;
/** Two turns overlap by this much, so that the link does not pause between them. */
const OVERLAP_BYTES = 16 * 1024;
const TURNS_PER_RIVAL = 8;
