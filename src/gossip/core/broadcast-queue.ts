import type { NodeId } from '../../base/index.js';
import { messageSize } from './codec/datagram-codec.js';
import type { MemberUpdate } from './messages.js';

/**
 * Membership updates that wait to be piggybacked on outgoing datagrams (SWIM, section 4.1). Critical ones go
 * first: suspicions, deaths, refutations and departures. Within each priority, the update that was sent least often
 * goes first. There is at most one entry for each member: a newer update replaces the older.
 *
 * ```
 *   critical:  sent 0 times: a - b     sent once: c     sent twice: -   ...
 *   ordinary:  sent 0 times: d         sent once: -     ...
 * ```
 */
export class BroadcastQueue {
  private readonly bySubject = new Map<NodeId, Broadcast>();
  /** For each priority the heads of the lists above: the index is how often an entry was sent. */
  private readonly listsByPriority: [Broadcast[], Broadcast[]] = [[], []];
  private readonly collected: Broadcast[] = [];

  get size(): number {
    return this.bySubject.size;
  }

  has(subject: NodeId): boolean {
    return this.bySubject.has(subject);
  }

  put(update: MemberUpdate, isCritical: boolean): void {
    const replaced = this.bySubject.get(update.id);
    if (replaced !== undefined) unlink(replaced);
    const entry = new Broadcast(update, isCritical ? 0 : 1);
    this.bySubject.set(update.id, entry);
    this.append(entry);
  }

  /** Removes the update about a member, if any. */
  drop(subject: NodeId): void {
    const entry = this.bySubject.get(subject);
    if (entry === undefined) return;
    unlink(entry);
    this.bySubject.delete(subject);
  }

  /**
   * Adds the updates that fit into `budgetBytes` to `out`, and counts them as sent. One sent `limit` times leaves the
   * queue. Returns the number of bytes used. The cost depends on the number of messages added, not on the queue's
   * length.
   */
  collect(budgetBytes: number, limit: number, out: MemberUpdate[]): number {
    let leftBytes = budgetBytes;
    for (const lists of this.listsByPriority) leftBytes = this.collectFrom(lists, leftBytes, limit, out);
    for (const entry of this.collected) this.countSend(entry, limit);
    this.collected.length = 0;
    return budgetBytes - leftBytes;
  }

  private collectFrom(lists: readonly Broadcast[], budgetBytes: number, limit: number, out: MemberUpdate[]): number {
    let leftBytes = budgetBytes;
    let skipped = 0;
    for (let sends = 0; sends < lists.length; sends += 1) {
      const head = lists[sends] as Broadcast;
      for (let entry = head.next; entry !== head; entry = entry.next) {
        if (leftBytes < UPDATE_BYTES_MIN || skipped > SKIPPED_MAX) return leftBytes;
        if (sends >= limit) {
          this.collected.push(entry); // The limit shrank with the cluster, so `countSend` removes the entry.
        } else if (entry.sizeBytes > leftBytes) {
          skipped += 1;
        } else {
          leftBytes -= entry.sizeBytes;
          out.push(entry.update as MemberUpdate);
          this.collected.push(entry);
        }
      }
    }
    return leftBytes;
  }

  private countSend(entry: Broadcast, limit: number): void {
    unlink(entry);
    entry.sends += 1;
    if (entry.sends < limit) this.append(entry);
    else this.bySubject.delete((entry.update as MemberUpdate).id);
  }

  private append(entry: Broadcast): void {
    const lists = this.listsByPriority[entry.priority];
    while (lists.length <= entry.sends) lists.push(new Broadcast(undefined, entry.priority));
    const head = lists[entry.sends] as Broadcast;
    entry.previous = head.previous;
    entry.next = head;
    head.previous.next = entry;
    head.previous = entry;
  }
}

/** An update in a circular list, or the head of that list, which has none. */
class Broadcast {
  readonly update: MemberUpdate | undefined;
  readonly sizeBytes: number;
  readonly priority: 0 | 1;
  sends = 0;
  next: Broadcast = this;
  previous: Broadcast = this;

  constructor(update: MemberUpdate | undefined, priority: 0 | 1) {
    this.update = update;
    this.sizeBytes = update === undefined ? 0 : messageSize(update);
    this.priority = priority;
  }
}

function unlink(entry: Broadcast): void {
  entry.previous.next = entry.next;
  entry.next.previous = entry.previous;
  entry.next = entry;
  entry.previous = entry;
}

/** How many times each node retransmits an update in a cluster of `liveCount` members (memberlist's formula). */
export function retransmitLimit(retransmitMult: number, liveCount: number): number {
  return retransmitMult * Math.max(1, Math.ceil(Math.log10(liveCount + 1)));
}

/** Size of the smallest update: a `left` about a member whose id has one character. */
const UPDATE_BYTES_MIN = 5;
/** After this many entries that did not fit, a datagram counts as full. This avoids scanning the whole queue. */
const SKIPPED_MAX = 8;
