import { type Clock, RpcError, Tally, type Timer } from '../../../base/index.js';
import {
  ANY_SLOT,
  type CallGroup,
  fairnessKeyOf,
  hasWaited,
  isSmallMessage,
  KEYS_PER_REQUEST_MAX,
  type KeyRequest,
  NO_KEY,
  SLOTS_PER_MESSAGE_MAX,
  type SlotGrant,
  type SlotRequest,
  shedError,
} from '../../../rpc/index.js';
import { requiredTags } from '../../balancing/filter.js';
import { unreadyNote } from '../../balancing/no-worker.js';
import type { WorkerRoute } from '../../balancing/route.js';
import type { Router } from '../../balancing/router.js';
import type { QueueReport } from '../../client-reporter.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import { KeyShares } from './key-shares.js';
import { QueueGroups } from './queue-groups.js';
import type { SlotStream } from './slot-stream.js';
import type { QueuedCall, QueueEntry, Slot, Subqueue } from './subqueue.js';
import { Subqueues } from './subqueues.js';
import { VacatedSlots } from './vacated-slots.js';

export interface MethodQueueDependencies {
  readonly router: Router<RemoteWorker>;
  readonly clock: Clock;
  /** Whether no call may use one of the {@link VacatedSlots}. */
  readonly alwaysReserves?: boolean | undefined;
  readonly streamTo: (worker: RemoteWorker) => SlotStream;
}

/**
 * The waiting calls of one method. A new call requests a slot only from the worker that the balancing strategy picks,
 * so an idle pool is balanced as usual. For each worker that is at capacity, the queue asks two more; after a short
 * delay, it asks all workers, or in a large route the client's subset and a few others in turn. The first worker to grant
 * a slot gets the first call that it may serve. Calls that are eligible for the same workers share a {@link Subqueue}.
 */
export class MethodQueue {
  /** The number of waiting calls. */
  size = 0;
  /** The number of attempts that run in a granted slot, by their filter. */
  private readonly busySlots = new Tally();
  readonly groups = new QueueGroups((filter) => this.route(filter).workers);
  private readonly method: string;
  private readonly deps: MethodQueueDependencies;
  private readonly subqueues: Subqueues;
  private readonly keys = new KeyShares();
  private readonly vacated = new VacatedSlots();
  /** The batch that new calls join: how many more fit, and until when it waits for them. */
  private batch: { readonly worker: RemoteWorker; left: number; readonly untilMs: number } | undefined;
  /** Whether any waiting call needs a slot. If so, all calls wait for slots, so that none overtakes it. */
  private needsSlots = false;
  /** The workers whose request is sent in the next microtask, with the slots to return to each. */
  private pendingRequests = new Map<RemoteWorker, number[]>();
  /** Whether the requests may have changed since the last update to all workers, as with a new head of a subqueue. */
  private hasAdvanced = false;
  /** Whether the workers have changed since the last {@link reassign}. */
  private isOutdated = false;
  private timer: Timer | undefined;

  constructor(method: string, deps: MethodQueueDependencies) {
    this.method = method;
    this.deps = deps;
    this.subqueues = new Subqueues(method, deps.router);
  }

  /** Returns the sums of all calls, and of those whose filter requires a tag. Empty if none waits or has a slot. */
  report(): QueueReport[] {
    const reports = new Map<string | undefined, QueueReport>();
    const add = (filter: string, waiting: number, waitMs: number, busySlots: number): void => {
      for (const tag of [undefined, ...requiredTags(filter)]) {
        const sum = reports.get(tag) ?? { method: this.method, tag, waiting: 0, oldestWaitMs: 0, busySlots: 0 };
        reports.set(tag, sum);
        sum.waiting += waiting;
        sum.oldestWaitMs = Math.max(sum.oldestWaitMs, waitMs);
        sum.busySlots += busySlots;
      }
    };
    for (const subqueue of this.subqueues.values()) {
      add(subqueue.first?.call.options?.filter ?? '', subqueue.size, this.deps.clock.nowMs() - subqueue.sinceMs(), 0);
    }
    for (const [filter, count] of this.busySlots.entries()) add(filter, 0, 0, count);
    return [...reports.values()];
  }

  /** Sends a new call immediately if its worker has one of the {@link VacatedSlots}, and otherwise adds it. */
  sendOrAdd(entry: QueueEntry, callsMax: number): void {
    const { queued, call, fairnessKey: key } = entry;
    const { router, clock } = this.deps;
    const nowMs = clock.nowMs();
    const isNext = this.size === 0 && this.keys.allowance(key) > 0;
    const maySend = isNext && !this.deps.alwaysReserves && !this.vacated.isStale(nowMs) && maySkipReservation(queued);
    const worker = maySend ? router.pick(this.route(call.options?.filter), call.options) : undefined;
    if (worker === undefined || !this.vacated.has(worker, nowMs)) {
      this.add(entry, callsMax, worker);
      return;
    }
    this.groups.onIdle(nowMs);
    const group = this.groups.ofCall(entry, call.options?.hashKey === undefined ? undefined : worker);
    group.onSpareCapacity(nowMs);
    queued.grant(worker, this.occupySlot(worker, ANY_SLOT, entry, group, nowMs));
  }

  /**
   * Beyond `callsMax` waiting calls, this call or another one fails with `QUEUE_FULL`.
   *
   * @param picked the worker that the strategy has already picked for the call
   */
  add(entry: QueueEntry, callsMax: number, picked?: RemoteWorker): void {
    const { queued, call } = entry;
    entry.foundQueueEmpty = this.size === 0;
    this.size += 1;
    this.needsSlots ||= queued.needsSlot;
    const subqueue = this.subqueues.obtain(queued);
    const list = subqueue.add(entry, this.groups);
    this.keys.noteGrowth(entry.priority, list);
    this.keys.countWaiting(1, entry.fairnessKey);
    if (this.size > callsMax && this.rejectSurplus(entry, callsMax) === entry) return;
    if (!subqueue.isBacklog) {
      const worker = subqueue.pinned ?? picked ?? this.pick(subqueue, call);
      if (worker !== undefined) this.requestOneMore(subqueue, worker);
    } else if (list.first === entry && this.mayBeNext(subqueue, entry)) this.refreshRequests(subqueue);
    // The workers must know how many calls could fill their next batch.
    else if (list.size <= (call.method.definition.batch?.sizeMax ?? 1)) this.hasAdvanced = true;
    this.timer ??= this.setTimer();
  }

  private rejectSurplus(added: QueueEntry, callsMax: number): QueueEntry {
    const surplus = this.keys.surplus(added, this.size, [...this.subqueues.values()]);
    this.dequeue(surplus);
    surplus.queued.reject(
      RpcError.of('QUEUE_FULL', `${callsMax} calls of ${this.method} are already queued (rpc.queuedCallsMax)`),
    );
    return surplus;
  }

  /** Must be called when a worker has changed, has become usable, or has discarded its requests. */
  wake(worker: RemoteWorker): void {
    if (this.size === 0) return;
    if (this.subqueues.openTo(worker).some(({ requested }) => requested.has(worker))) this.scheduleRequest(worker);
    else if (!worker.record.methods.some(({ name }) => name === this.method)) return;
    // A large route changes all the time during a deploy, so its calls follow with the next update.
    this.isOutdated ||= this.deps.router.subsetOf(this.route(undefined)) !== undefined;
    if (!this.isOutdated) this.reassign();
  }

  /** Adapts the subqueues and their requests to the current workers. */
  private reassign(): void {
    const { subqueues } = this;
    this.isOutdated = false;
    if (subqueues.dependOnWorkers) {
      for (const subqueue of subqueues.values()) this.refreshRequests(subqueue);
      subqueues.regroup(this.groups);
    }
    for (const subqueue of subqueues.values()) this.requestFromAll(subqueue);
    this.sendWithoutSlots();
  }

  onGrant(worker: RemoteWorker, { slots, keys, concurrencyPerKey, isFull }: SlotGrant): void {
    const unused = this.scheduleRequest(worker);
    if (slots.length > 0) this.keys.limit = concurrencyPerKey;
    const nowMs = this.deps.clock.nowMs();
    for (const [at, id] of slots.entries()) {
      const entry = this.viableEntryFor(worker, keys?.[at], nowMs);
      if (entry?.subqueue === undefined) {
        unused.push(id);
        continue;
      }
      const { requested } = entry.subqueue;
      if (requested.has(worker)) requested.set(worker, Math.max(0, (requested.get(worker) as number) - 1));
      if (entry.subqueue.isBacklog) this.route(undefined).load.age(1 / Math.max(requested.size, 1));
      const { group } = entry.subqueue.listOf(entry);
      group.onStart(entry.call, nowMs);
      entry.subqueue.markServed(entry, worker);
      this.dequeue(entry);
      if (entry.foundQueueEmpty && !hasWaited(entry.call, nowMs)) this.groups.onIdle(nowMs);
      entry.queued.grant(worker, this.occupySlot(worker, id, entry, group, nowMs));
    }
    if (isFull) this.onFull(worker);
  }

  /** Like {@link entryFor}, but in an overload it sheds the calls that would waste the slot. */
  private viableEntryFor(worker: RemoteWorker, key: string | undefined, nowMs: number): QueueEntry | undefined {
    let oldest = this.entryFor(worker, key);
    while (oldest !== undefined && (this.yieldsSlot(oldest, nowMs) || this.sheds(oldest, nowMs))) {
      oldest = this.entryFor(worker, key);
    }
    if (oldest?.subqueue === undefined) return undefined;
    const { group, last = oldest } = oldest.subqueue.listOf(oldest);
    return group.prefersNewest(oldest.call, last.call, nowMs) && !this.runsOneAtATime(oldest, worker) ? last : oldest;
  }

  /** Such calls keep their order, or an older value could overwrite a newer one. A batch counts as one. */
  private runsOneAtATime({ call, fairnessKey }: QueueEntry, worker: RemoteWorker): boolean {
    if (this.keys.limit === 1 && fairnessKey !== NO_KEY) return true;
    // Without a limit of its own, the method waits for those of the worker, which may be 1.
    return (this.slotsOf(worker) ?? 1) <= (call.method.definition.batch?.sizeMax ?? 1);
  }

  private slotsOf({ record }: RemoteWorker): number | undefined {
    return record.methods.find(({ name }) => name === this.method)?.concurrency;
  }

  /**
   * In an overload, the oldest call is always about to reach its `queueTimeoutMs`, and would waste the slot if it did so at the
   * worker. Fails such a call if a newer one can use the slot, but never for a key with more calls. Returns whether it did.
   */
  private yieldsSlot(oldest: QueueEntry, nowMs: number): boolean {
    const { queueBudget } = oldest.call;
    if (queueBudget?.isNearlySpent(nowMs) !== true) return false;
    const subqueue = oldest.subqueue as Subqueue;
    const { last, size } = subqueue.listOf(oldest);
    const canUseSlot = (entry: QueueEntry | undefined): boolean =>
      entry !== undefined &&
      entry.call.queueBudget?.isNearlySpent(nowMs) !== true &&
      subqueue.listOf(entry).size <= size &&
      this.keys.allowance(entry.fairnessKey) > 0;
    if (!canUseSlot(last) && !canUseSlot(subqueue.latest)) return false;
    const error = queueBudget.error(`it was waiting for ${this.awaitedBy(oldest.call)}`);
    this.dequeue(oldest);
    oldest.queued.reject(error);
    return true;
  }

  /** Fails the first call of a list if it cannot meet its deadline, and returns whether it did. */
  private sheds(oldest: QueueEntry, nowMs: number): boolean {
    const { group } = (oldest.subqueue as Subqueue).listOf(oldest);
    if (!group.sheds(oldest.call, nowMs)) return false;
    this.dequeue(oldest);
    oldest.queued.reject(shedError('the workers are', this.method));
    return true;
  }

  private onFull(worker: RemoteWorker): void {
    this.vacated.clear(this.deps.clock.nowMs());
    if (this.batch?.worker === worker) this.batch = undefined;
    for (const subqueue of this.subqueues.openTo(worker)) {
      if (subqueue.isBacklog || !subqueue.requested.has(worker)) continue;
      this.requestFrom(subqueue, worker, ALL);
      const { options } = (subqueue.first as QueueEntry).call;
      if (!this.subqueues.mayProbe(subqueue, PROBES_PER_FULL)) {
        this.requestFromAll(subqueue);
        continue;
      }
      for (let more = 0; more < PROBES_PER_FULL && subqueue.pinned === undefined; more += 1) {
        const other = this.deps.router.pick(this.subqueues.routeOf(subqueue), options, [
          ...subqueue.avoided,
          ...subqueue.requested.keys(),
        ]);
        if (other !== undefined) this.requestFrom(subqueue, other, subqueue.size);
      }
    }
  }

  /** Picks the worker from which a new call requests a slot. For a batched method, the strategy picks once per batch. */
  private pick(subqueue: Subqueue, { method, options }: QueuedCall['call']): RemoteWorker | undefined {
    const { router, clock } = this.deps;
    const route = this.route(options?.filter);
    const { batch } = this;
    if (
      batch !== undefined &&
      batch.left > 0 &&
      subqueue.accepts(batch.worker) &&
      route.workers.includes(batch.worker)
    ) {
      batch.left -= 1;
      if ((subqueue.requested.get(batch.worker) ?? 0) > 0 || clock.nowMs() < batch.untilMs) return batch.worker;
    }
    const worker = router.pick(route, options, subqueue.avoided);
    const settings = method.definition.batch;
    this.batch = worker && settings && { worker, left: settings.sizeMax - 1, untilMs: clock.nowMs() + settings.waitMs };
    return worker;
  }

  /** Whether the workers must learn of the first call of a key immediately, instead of with the next update. */
  private mayBeNext(subqueue: Subqueue, { priority, fairnessKey }: QueueEntry): boolean {
    if (this.keys.limit !== undefined) return this.keys.allowance(fairnessKey) > 0;
    return subqueue.first?.priority === priority && (subqueue.lists[priority]?.size ?? 0) <= KEYS_AHEAD;
  }

  /**
   * Chooses the call for a slot that a worker has reserved for a key. If another worker was faster, the next key gets the
   * slot, because workers would otherwise compete for one key per round trip.
   */
  private entryFor(worker: RemoteWorker, key: string | undefined): QueueEntry | undefined {
    const entry = this.subqueues.firstFor(worker, key);
    if (key === undefined) return entry;
    if (this.keys.limit !== undefined) {
      if (entry !== undefined && this.keys.allowance(key) > 0) return entry;
      const [next] = this.keyRequests(worker, 1);
      // The worker rejects the call if other clients have that key at its limit.
      return next && this.subqueues.firstFor(worker, next.key);
    }
    const first = this.subqueues.firstFor(worker);
    // Each worker has its own rotation. A new key does not wait until every one of them has served the other keys.
    return entry?.priority === first?.priority ? entry?.subqueue?.newcomerBefore(entry, worker) : first;
  }

  private route(filter: string | undefined): WorkerRoute<RemoteWorker> {
    return this.deps.router.route(this.method, filter);
  }

  /** Removes a call, if it still waits. */
  dequeue(entry: QueueEntry): void {
    const { subqueue } = entry;
    if (subqueue === undefined) return;
    subqueue.remove(entry);
    this.size -= 1;
    this.keys.countWaiting(-1, entry.fairnessKey);
    this.hasAdvanced = true;
    // Workers must stop serving this client at a priority for which it has no more calls.
    if (subqueue.first?.priority !== entry.priority) this.refreshRequests(subqueue);
    if (subqueue.size === 0) this.subqueues.delete(subqueue);
    if (this.size > 0) return;
    this.needsSlots = false;
    this.isOutdated = false;
    this.timer?.cancel();
    this.timer = undefined;
  }

  private occupySlot(worker: RemoteWorker, id: Slot['id'], entry: QueueEntry, group: CallGroup, nowMs: number): Slot {
    const { call, fairnessKey: key } = entry;
    const filter = call.options?.filter ?? '';
    this.vacated.take(worker, id !== ANY_SLOT);
    this.busySlots.add(filter, 1);
    this.keys.countRunning(1, key);
    const release = (hasFailed: boolean): void => {
      const endMs = this.deps.clock.nowMs();
      group.onEnd(call, nowMs, endMs);
      this.busySlots.add(filter, -1);
      // The last request may have been limited by this call.
      if (this.size > 0 && Number.isFinite(this.vacated.requestsMax(worker, this.method))) this.scheduleRequest(worker);
      this.vacated.leave(worker, id !== ANY_SLOT);
      if (hasFailed) this.vacated.clear(endMs);
      else this.vacated.add(worker, call.startedAtMs, endMs);
      if (hasFailed && id !== ANY_SLOT) this.scheduleRequest(worker).push(id);
      this.keys.countRunning(-1, key);
      if (this.keys.allowance(key) !== 1) return;
      for (const subqueue of this.subqueues.values()) {
        if (subqueue.firstWith(key) !== undefined) this.refreshRequests(subqueue);
      }
    };
    return { id, release };
  }

  // Requests

  private requestFrom(subqueue: Subqueue, worker: RemoteWorker, count: number): void {
    subqueue.requested.set(worker, count);
    this.scheduleRequest(worker);
  }

  /** The call counts as load until the request is sent. Otherwise a whole burst would go to the least loaded worker. */
  private requestOneMore(subqueue: Subqueue, worker: RemoteWorker): void {
    worker.slotsToRequest += 1;
    this.requestFrom(subqueue, worker, (subqueue.requested.get(worker) ?? 0) + 1);
  }

  private requestFromAll(subqueue: Subqueue): void {
    subqueue.isBacklog = true;
    // Rebuild `requested`, or it would retain departed workers for as long as calls wait.
    this.refreshRequests(subqueue);
    subqueue.requested.clear();
    for (const worker of this.subqueues.sourcesOf(subqueue)) this.requestFrom(subqueue, worker, ALL);
  }

  /** Moves the requests of a backlog when its subset has changed, or has no free slot. */
  private followSubset(subqueue: Subqueue): void {
    const { requested } = subqueue;
    const sources = new Set(this.subqueues.sourcesOf(subqueue, !subqueue.wasServed));
    for (const worker of requested.keys()) {
      if (sources.has(worker)) continue;
      requested.delete(worker);
      this.scheduleRequest(worker);
    }
    for (const worker of sources) if (!requested.has(worker)) this.requestFrom(subqueue, worker, ALL);
  }

  private refreshRequests(subqueue: Subqueue): void {
    for (const worker of subqueue.requested.keys()) this.scheduleRequest(worker);
  }

  /** Schedules a new request to a worker, and returns the list of slots to return with it. */
  private scheduleRequest(worker: RemoteWorker): number[] {
    if (this.pendingRequests.size === 0) void Promise.resolve().then(this.sendRequests);
    let unused = this.pendingRequests.get(worker);
    if (unused === undefined) {
      unused = [];
      this.pendingRequests.set(worker, unused);
    }
    return unused;
  }

  private readonly sendRequests = (): void => {
    const { pendingRequests } = this;
    this.pendingRequests = new Map();
    for (const worker of pendingRequests.keys()) worker.slotsToRequest = 0;
    this.sendWithoutSlots();
    for (const [worker, unused] of pendingRequests) this.sendRequest(worker, unused);
  };

  private sendRequest(worker: RemoteWorker, unused: number[]): void {
    const first = this.usesSlots ? this.subqueues.firstFor(worker) : undefined;
    let count = 0;
    let isProbe = false;
    for (const subqueue of this.subqueues.openTo(worker)) {
      const requested = first !== undefined && subqueue.accepts(worker) ? (subqueue.requested.get(worker) ?? 0) : 0;
      if (requested > 0) count += Math.min(requested, subqueue.size, this.slotsMaxOf(worker, subqueue));
      isProbe ||= requested > 0 && requested !== ALL;
    }
    // No event reports that the uploads have left their queue, and no longer limit the request.
    if (worker.openChannel?.hasQueuedUploads?.(this.method)) this.hasAdvanced = true;
    count = Math.min(count, this.vacated.requestsMax(worker, this.method));
    const request: SlotRequest = {
      method: this.method,
      count: Math.min(count, SLOTS_PER_MESSAGE_MAX),
      priority: first?.priority ?? 'data',
      waitedMs: first === undefined ? 0 : Math.max(0, this.deps.clock.nowMs() - first.call.startedAtMs),
      isProbe,
      unused,
    };
    if (count > 0 && this.keys.keyedCalls > 0) this.addKeys(request, worker);
    this.deps.streamTo(worker).request(request);
  }

  /** A failing worker always has a free slot, and would empty the queue. It gets one call at a time, or none. */
  private slotsMaxOf(worker: RemoteWorker, subqueue: Subqueue): number {
    const { load } = this.route(undefined);
    if (load.healthOf(worker) === 1) return ALL;
    if (!this.subqueues.hasWorker(subqueue, (other) => load.healthOf(other) > load.healthOf(worker))) return ALL;
    // No event reports that its failures have aged.
    this.hasAdvanced = true;
    return Math.ceil(load.healthOf(worker));
  }

  private keyRequests(worker: RemoteWorker, count: number): KeyRequest[] {
    const subqueues = this.subqueues.openTo(worker).filter((subqueue) => subqueue.accepts(worker));
    return this.keys.requests(subqueues, count, this.deps.clock.nowMs());
  }

  private addKeys(request: SlotRequest, worker: RemoteWorker): void {
    // A worker cannot serve more keys at a time than it has slots, or have more at their limit.
    const slots = this.slotsOf(worker) ?? KEYS_PER_REQUEST_MAX;
    request.keys = this.keyRequests(worker, slots + KEYS_AHEAD);
    request.count = Math.min(
      request.count,
      request.keys.reduce((sum, { count }) => sum + count, 0),
    );
  }

  private get usesSlots(): boolean {
    return this.needsSlots || this.route(undefined).isLimited;
  }

  /** Sends the calls of a method without a limit, distributed by the balancing strategy. */
  private sendWithoutSlots(): void {
    if (this.usesSlots) return;
    for (const subqueue of [...this.subqueues.values()]) this.sendSubqueue(subqueue);
  }

  private sendSubqueue(subqueue: Subqueue): void {
    const route = this.subqueues.routeOf(subqueue);
    if (this.subqueues.isLarge(subqueue) && subqueue.requested.size === 0) return;
    const excluded = route.workers.filter((worker) => !subqueue.accepts(worker) || worker.connection === 'unavailable');
    // A call that fails immediately may come back to this subqueue.
    for (let left = subqueue.size; left > 0 && subqueue.first !== undefined; left -= 1) {
      const entry = subqueue.first;
      const worker = this.deps.router.pick(route, entry.call.options, excluded);
      if (worker === undefined) return;
      // A pick that readmits an ejected worker wakes the queue, which may have sent the call.
      if (entry.subqueue !== subqueue) continue;
      subqueue.markServed(entry, worker);
      this.dequeue(entry);
      entry.queued.grant(worker, undefined);
    }
  }

  /** The interval grows with the workers in use, so that a client sends at most 1,000 updates per second. */
  private setTimer(): Timer {
    const route = this.route(undefined);
    let workers = 0;
    if (this.deps.router.subsetOf(route) === undefined) workers = route.workers.length;
    else for (const { requested } of this.subqueues.values()) workers += requested.size;
    const intervalMs = Math.max(UPDATE_MS, Math.min(workers, route.workers.length));
    return this.deps.clock.setTimer(intervalMs, () => this.onTimer(intervalMs));
  }

  /** Requests slots from all workers for calls that have waited an interval, and sends the age of the new head call. */
  private onTimer(intervalMs: number): void {
    const subqueues = [...this.subqueues.values()];
    const nowMs = this.deps.clock.nowMs();
    const isStranded = (subqueue: Subqueue): boolean =>
      (subqueue.pinned !== undefined || subqueue.avoided.length > 0) && !this.subqueues.hasWorker(subqueue);
    this.timer = this.setTimer();
    this.route(undefined).load.age(intervalMs / ROUND_MS);
    if (this.isOutdated || subqueues.some(isStranded)) this.reassign();
    for (const subqueue of this.subqueues.values()) {
      this.deps.router.reportShortage(this.subqueues.routeOf(subqueue));
      if (subqueue.isBacklog && this.subqueues.isLarge(subqueue)) this.followSubset(subqueue);
      subqueue.wasServed = false;
      if (!subqueue.isBacklog && nowMs - subqueue.sinceMs() >= intervalMs) this.requestFromAll(subqueue);
      else if (subqueue.isBacklog && this.hasAdvanced) this.refreshRequests(subqueue);
    }
    this.hasAdvanced = false;
    if (this.groups.isOverloaded(nowMs)) for (const subqueue of subqueues) this.shedFrom(subqueue, nowMs);
  }

  /** A client among many rarely gets a slot, so it also sheds between grants. An outage is not an overload. */
  private shedFrom(subqueue: Subqueue, nowMs: number): void {
    if (!this.subqueues.hasWorker(subqueue)) return;
    let oldest = subqueue.first;
    while (oldest !== undefined && this.sheds(oldest, nowMs)) oldest = subqueue.first;
  }

  timeoutError(call: QueuedCall['call']): RpcError {
    const waitedMs = Math.round(this.deps.clock.nowMs() - call.startedAtMs);
    const message = `the call timed out after ${waitedMs} ms waiting for ${this.awaitedBy(call)}`;
    return RpcError.of('DEADLINE', message, { maybeExecuted: false });
  }

  private awaitedBy({ options }: QueuedCall['call']): string {
    const filter = options?.filter;
    const { workers } = this.route(filter);
    const { length } = workers;
    const matching = filter === undefined ? '' : ` and matches ${JSON.stringify(filter)}`;
    const isAtLimit = this.keys.allowance(fairnessKeyOf(this.method, options)) <= 0;
    const limit = isAtLimit ? `, its key is at concurrencyPerKey: ${this.keys.limit}` : '';
    const what =
      length > 0 && (this.needsSlots || this.route(filter).isLimited)
        ? `a free slot of ${this.method} (workers: ${length}, waiting calls: ${this.size}${limit})`
        : `a worker that serves ${this.method}${matching}`;
    return what + unreadyNote(workers);
  }
}

/** A worker forms its batches from reservations, and a bulk call may have to wait for another connection. */
function maySkipReservation({ call, needsSlot }: QueuedCall): boolean {
  if (!needsSlot || call.failedAt !== undefined) return false;
  const { kind, batch } = call.method.definition;
  const isSmall = kind === 'unary' && isSmallMessage(call.input, SMALL_INPUT_BYTES_MAX);
  return isSmall && batch === undefined && call.options?.priority !== 'bulk';
}

/** Limits the bytes that are sent in vain if a worker has no slot for a call without a reservation. */
const SMALL_INPUT_BYTES_MAX = 16 * 1024;
const ALL = Number.POSITIVE_INFINITY;
/** How many keys a request names beyond the worker's slots. A client's share of a worker grows with its keys up to that. */
const KEYS_AHEAD = 16;
/** How many more workers are asked for each one that is at capacity. */
const PROBES_PER_FULL = 2;
const UPDATE_MS = 20;
/** Waiting this long ages failures as much as a call to each worker does, because the healthy workers may stay busy. */
const ROUND_MS = 250;
