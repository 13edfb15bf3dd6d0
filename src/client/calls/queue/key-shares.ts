import { Tally } from '../../../base/index.js';
import { KEYS_PER_REQUEST_MAX, type KeyRequest, NO_KEY, SLOTS_PER_MESSAGE_MAX } from '../../../rpc/index.js';
import { TRAFFIC_CLASSES, type TrafficClass } from '../../../transport/index.js';
import type { KeyList, QueueEntry, Subqueue } from './subqueue.js';

/** How much of a method's queue and slots each fairness key uses in this client. */
export class KeyShares {
  /** The `concurrencyPerKey` of the worker that has last granted a slot. */
  limit: number | undefined;
  /** The number of waiting calls with a key. */
  keyedCalls = 0;
  private readonly waiting = new Tally();
  private readonly running = new Tally();
  /** For each priority, the longest list and its size when it was found. No other list is longer than that size. */
  private readonly longest = new Map<TrafficClass, { readonly list: KeyList; readonly size: number }>();

  /** How many more calls of a key may be sent. */
  allowance(key: string): number {
    return key === NO_KEY || this.limit === undefined ? Number.POSITIVE_INFINITY : this.limit - this.running.of(key);
  }

  countWaiting(by: 1 | -1, key: string): void {
    if (key === NO_KEY) return;
    this.keyedCalls += by;
    this.waiting.add(key, by);
  }

  countRunning(by: 1 | -1, key: string): void {
    if (key !== NO_KEY) this.running.add(key, by);
  }

  noteGrowth(priority: TrafficClass, list: KeyList): void {
    if (list.size > (this.longest.get(priority)?.size ?? list.size))
      this.longest.set(priority, { list, size: list.size });
  }

  /**
   * Chooses the call that a full queue of `size` calls rejects after `added`: the newest of a longer backlog with the same or a
   * lower priority, or else `added`.
   */
  surplus(added: QueueEntry, size: number, subqueues: readonly Subqueue[]): QueueEntry {
    if (this.keyedCalls === 0) return added;
    const own = added.fairnessKey === NO_KEY ? size - this.keyedCalls : this.waiting.of(added.fairnessKey);
    for (const priority of TRAFFIC_CLASSES.slice(TRAFFIC_CLASSES.indexOf(added.priority)).reverse()) {
      const list = this.longestOf(priority, subqueues);
      if (list !== undefined && list.size > own) return list.last as QueueEntry;
    }
    return added;
  }

  /** A search for each rejected call would be slow with many keys, so a result is kept until that list has shrunk by 10 %. */
  private longestOf(priority: TrafficClass, subqueues: readonly Subqueue[]): KeyList | undefined {
    const known = this.longest.get(priority);
    if (known !== undefined && known.list.size > 0.9 * known.size) return known.list;
    let longest: KeyList | undefined;
    for (const { lists } of subqueues) {
      for (const list of lists[priority]?.values() ?? []) if (list.size > (longest?.size ?? 0)) longest = list;
    }
    if (longest !== undefined) this.longest.set(priority, { list: longest, size: longest.size });
    return longest;
  }

  /** Lists the next `count` keys of each subqueue and priority that are below their limit, each at its highest priority. */
  requests(subqueues: readonly Subqueue[], count: number, nowMs: number): KeyRequest[] {
    const requests = new Map<string, KeyRequest>();
    const keysMax = Math.min(count, Math.ceil(KEYS_PER_REQUEST_MAX / subqueues.length));
    const add = ({ first, size }: KeyList): boolean => {
      const { fairnessKey: key, priority, call } = first as QueueEntry;
      const request = requests.get(key) ?? { key, count: 0, priority, waitedMs: 0 };
      if (request.priority !== priority || this.allowance(key) <= 0) return false;
      request.count = Math.min(request.count + size, this.allowance(key), SLOTS_PER_MESSAGE_MAX);
      request.waitedMs = Math.max(request.waitedMs, nowMs - call.startedAtMs);
      requests.set(key, request);
      return true;
    };
    for (const priority of TRAFFIC_CLASSES) {
      for (const { lists } of subqueues) {
        let left = keysMax;
        lists[priority]?.find((list) => (add(list) && --left === 0 ? list : undefined));
      }
    }
    return [...requests.values()].slice(0, KEYS_PER_REQUEST_MAX);
  }
}
