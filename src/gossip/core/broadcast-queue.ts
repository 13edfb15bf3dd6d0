import type { NodeId } from '../../base/index.js';
import { messageSize } from './codec/datagram-codec.js';
import type { News } from './messages.js';

/**
 * Membership updates (news) that wait to be piggybacked on outgoing datagrams (SWIM, section 4.1). Critical news goes
 * first: suspicions, deaths, refutations and departures. Within each priority, the news that was sent least often goes
 * first. There is at most one entry for each member: newer news about it replaces the older.
 *
 * ```
 *   critical:  sent 0 times: a - b     sent once: c     sent twice: -   ...
 *   ordinary:  sent 0 times: d         sent once: -     ...
 * ```
 */
export class BroadcastQueue {
  private readonly bySubject = new Map<NodeId, Entry>();
  /** For each priority the heads of the lists above: the index is how often an entry was sent. */
  private readonly listsByPriority: [Entry[], Entry[]] = [[], []];
  private readonly collected: Entry[] = [];

  get size(): number {
    return this.bySubject.size;
  }

  has(subject: NodeId): boolean {
    return this.bySubject.has(subject);
  }

  put(news: News, isCritical: boolean): void {
    const replaced = this.bySubject.get(news.id);
    if (replaced !== undefined) unlink(replaced);
    const entry = new Entry(news, isCritical ? 0 : 1);
    this.bySubject.set(news.id, entry);
    this.append(entry);
  }

  /** Removes the news about a member, if any. */
  drop(subject: NodeId): void {
    const entry = this.bySubject.get(subject);
    if (entry === undefined) return;
    unlink(entry);
    this.bySubject.delete(subject);
  }

  /**
   * Adds news that fits into `budgetBytes` to `out`, and counts it as sent. News that was sent `limit` times leaves the
   * queue. Returns the number of bytes used. The cost depends on the number of messages added, not on the queue's
   * length.
   */
  collect(budgetBytes: number, limit: number, out: News[]): number {
    let leftBytes = budgetBytes;
    for (const lists of this.listsByPriority) leftBytes = this.collectFrom(lists, leftBytes, limit, out);
    for (const entry of this.collected) this.countSend(entry, limit);
    this.collected.length = 0;
    return budgetBytes - leftBytes;
  }

  private collectFrom(lists: readonly Entry[], budgetBytes: number, limit: number, out: News[]): number {
    let leftBytes = budgetBytes;
    let misfits = 0;
    for (let sends = 0; sends < lists.length; sends += 1) {
      const head = lists[sends] as Entry;
      for (let entry = head.next; entry !== head; entry = entry.next) {
        if (leftBytes < SMALLEST_NEWS_BYTES || misfits > MISFITS_MAX) return leftBytes;
        if (sends >= limit) {
          this.collected.push(entry); // The limit shrank with the cluster, so `countSend` removes the entry.
        } else if (entry.sizeBytes > leftBytes) {
          misfits += 1;
        } else {
          leftBytes -= entry.sizeBytes;
          out.push(entry.news as News);
          this.collected.push(entry);
        }
      }
    }
    return leftBytes;
  }

  private countSend(entry: Entry, limit: number): void {
    unlink(entry);
    entry.sends += 1;
    if (entry.sends < limit) this.append(entry);
    else this.bySubject.delete((entry.news as News).id);
  }

  private append(entry: Entry): void {
    const lists = this.listsByPriority[entry.priority];
    while (lists.length <= entry.sends) lists.push(new Entry(undefined, entry.priority));
    const head = lists[entry.sends] as Entry;
    entry.previous = head.previous;
    entry.next = head;
    head.previous.next = entry;
    head.previous = entry;
  }
}

/** A piece of news in a circular list, or the head of that list, which has no news. */
class Entry {
  readonly news: News | undefined;
  readonly sizeBytes: number;
  readonly priority: 0 | 1;
  sends = 0;
  next: Entry = this;
  previous: Entry = this;

  constructor(news: News | undefined, priority: 0 | 1) {
    this.news = news;
    this.sizeBytes = news === undefined ? 0 : messageSize(news);
    this.priority = priority;
  }
}

function unlink(entry: Entry): void {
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
const SMALLEST_NEWS_BYTES = 5;
/** After this many entries that did not fit, a datagram counts as full. This avoids scanning the whole queue. */
const MISFITS_MAX = 8;
