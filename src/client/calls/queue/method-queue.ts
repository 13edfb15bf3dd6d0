import { type Clock, eitherSignal, RpcError, type Timer } from '../../../base/index.js';
import { SLOTS_PER_MESSAGE_MAX, type SlotGrant } from '../../../rpc/index.js';
import type { Route, Router } from '../../balancing/router.js';
import { USABILITY } from '../../balancing/strategy.js';
import type { WorkerLink } from '../../workers/link.js';
import type { WaitingCalls } from '../waiting-calls.js';
import { Entry, Line, type QueuedCall, type Slot } from './line.js';
import type { SlotStream } from './slot-stream.js';

export interface MethodQueueDependencies {
  readonly router: Router<WorkerLink>;
  readonly waiting: WaitingCalls;
  readonly clock: Clock;
  readonly streamTo: (link: WorkerLink) => SlotStream;
}

/**
 * The waiting calls of one method. A new call requests a slot only from the worker that the balancing strategy picks,
 * so an idle pool is balanced as usual. For each worker that is at capacity, the queue asks two more; after a short
 * delay, it asks all workers. The first worker to grant a slot gets the first call that it may serve. Calls that are
 * eligible for the same workers share a {@link Line}.
 */
export class MethodQueue {
  /** The number of waiting calls. */
  size = 0;
  /** The number of attempts that run in a granted slot. */
  busySlots = 0;
  private readonly method: string;
  private readonly deps: MethodQueueDependencies;
  private readonly lines = new Map<string, Line>();
  /** Whether any waiting call needs a slot. If so, all calls wait for slots, so that none overtakes it. */
  private needsSlots = false;
  /** The workers whose request is sent in the next microtask, with the slots to return to each. */
  private outdated = new Map<WorkerLink, number[]>();
  /** Whether the head of a line has changed since the last update to all workers. */
  private hasAdvanced = false;
  private timer: Timer | undefined;
  private timerDueMs = 0;
  /** Whether the timer last fired more than {@link STALE_MS} late. */
  private wasBlocked = false;

  constructor(method: string, deps: MethodQueueDependencies) {
    this.method = method;
    this.deps = deps;
  }

  oldestWaitMs(): number {
    let sinceMs = Number.POSITIVE_INFINITY;
    for (const line of this.lines.values()) sinceMs = Math.min(sinceMs, line.sinceMs());
    return Math.max(0, this.deps.clock.nowMs() - sinceMs);
  }

  add(call: QueuedCall): void {
    const entry = new Entry(call);
    entry.stopWaiting = this.deps.waiting.hold(
      call.deadlineMs,
      eitherSignal(call.options?.signal, call.options?.context?.signal),
      () => this.timeoutError(call),
      (error) => {
        this.leave(entry);
        call.fail(error);
      },
    );
    if (entry.stopWaiting === undefined) return;
    this.size += 1;
    this.needsSlots ||= call.needsSlot;
    const line = this.lineFor(call);
    line.add(entry);
    if (!line.isBacklog) {
      const link = line.pinned ?? this.deps.router.pick(this.route(call.filter), call.options, line.avoided);
      if (link !== undefined) this.ask(line, link, (line.asked.get(link) ?? 0) + 1);
    } else if (line.first === entry) this.update(line);
    this.timer ??= this.setTimer();
  }

  /** Must be called when the workers or their usability have changed. */
  wake(): void {
    if (this.size === 0) return;
    const lines = [...this.lines.values()];
    // For a retry or a call with a `hashKey`, the line depends on the set of workers.
    const isRegrouped = lines.some(({ key, avoided }) => key.startsWith(KEYED) || avoided.length > 0);
    if (isRegrouped) this.regroup(lines);
    for (const line of this.lines.values()) this.askAll(line);
    this.sendWithoutSlots();
  }

  onGrant(link: WorkerLink, { slots, isFull }: SlotGrant): void {
    const unused = this.outdate(link);
    for (const id of slots) {
      const entry = this.firstFor(link);
      if (entry?.line === undefined || this.isTooLateFor(entry)) {
        unused.push(id);
        continue;
      }
      const { asked } = entry.line;
      if (asked.has(link)) asked.set(link, Math.max(0, (asked.get(link) as number) - 1));
      this.leave(entry);
      entry.call.send(link, this.occupy(link, id));
    }
    if (!isFull) return;
    for (const line of this.lines.values()) {
      if (line.isBacklog || !line.asked.has(link)) continue;
      this.ask(line, link, ALL);
      const { filter, options } = (line.first as Entry).call;
      for (let more = 0; more < 2 && line.pinned === undefined; more += 1) {
        const other = this.deps.router.pick(this.route(filter), options, [...line.avoided, ...line.asked.keys()]);
        if (other !== undefined) this.ask(line, other, line.size);
      }
    }
  }

  /**
   * A grant may have expired while this process's event loop was blocked. Other calls are simply requeued after the
   * rejection, but an input stream cannot be sent twice, so it requests a new slot.
   */
  private isTooLateFor({ call }: Entry): boolean {
    const { kind } = call.method.definition;
    return (kind === 'clientStream' || kind === 'bidiStream') && (this.wasBlocked || this.isTimerLate());
  }

  private isTimerLate(): boolean {
    return this.deps.clock.nowMs() - this.timerDueMs > STALE_MS;
  }

  private route(filter: string | undefined): Route<WorkerLink> {
    return this.deps.router.route(this.method, filter);
  }

  private lineFor({ filter, options, avoided: failedAt = NONE }: QueuedCall): Line {
    const route = this.route(filter);
    const isOtherLeft = (link: WorkerLink): boolean => link.usability !== USABILITY.failed && !failedAt.includes(link);
    const avoided = failedAt.length > 0 && route.links.some(isOtherLeft) ? failedAt : NONE;
    const isKeyed = options?.hashKey !== undefined;
    const pinned = isKeyed ? this.deps.router.pick(route, options, avoided) : undefined;
    const workers = isKeyed ? `${KEYED}${pinned?.record.id ?? ''}` : avoided.map(({ record }) => record.id).join();
    const key = `${workers} ${filter ?? ''}`;
    let line = this.lines.get(key);
    if (line === undefined) {
      line = new Line(key, route.filter, pinned, isKeyed ? NONE : avoided);
      this.lines.set(key, line);
    }
    return line;
  }

  private regroup(lines: readonly Line[]): void {
    const entries: Entry[] = [];
    for (const line of lines) {
      this.update(line);
      for (let entry = line.first; entry !== undefined; entry = line.first) {
        line.remove(entry);
        entries.push(entry);
      }
    }
    this.lines.clear();
    for (const entry of entries.sort((a, b) => (a.precedes(b) ? -1 : 1))) this.lineFor(entry.call).add(entry);
  }

  private firstFor(link: WorkerLink): Entry | undefined {
    let best: Entry | undefined;
    for (const line of this.lines.values()) {
      const first = line.first as Entry;
      if ((best === undefined || first.precedes(best)) && line.accepts(link)) best = first;
    }
    return best;
  }

  private leave(entry: Entry): void {
    const { line } = entry;
    if (line === undefined) return;
    entry.stopWaiting?.();
    line.remove(entry);
    this.size -= 1;
    this.hasAdvanced = true;
    // Workers must stop serving this client at a priority for which it has no more calls.
    if (line.first?.priority !== entry.priority) this.update(line);
    if (line.size === 0) this.lines.delete(line.key);
    if (this.size > 0) return;
    this.needsSlots = false;
    this.wasBlocked = false;
    this.timer?.cancel();
    this.timer = undefined;
  }

  private occupy(link: WorkerLink, id: number): Slot {
    this.busySlots += 1;
    const release = (hasFailed: boolean): void => {
      this.busySlots -= 1;
      if (hasFailed) this.outdate(link).push(id);
    };
    return { id, release };
  }

  // Requests

  private ask(line: Line, link: WorkerLink, count: number): void {
    line.asked.set(link, count);
    this.outdate(link);
  }

  private askAll(line: Line): void {
    line.isBacklog = true;
    // Rebuild `asked`, or it would retain departed workers for as long as calls wait.
    this.update(line);
    line.asked.clear();
    for (const link of this.route(undefined).links) if (line.accepts(link)) this.ask(line, link, ALL);
  }

  private update(line: Line): void {
    for (const link of line.asked.keys()) this.outdate(link);
  }

  /** Schedules a new request to a worker, and returns the list of slots to return with it. */
  private outdate(link: WorkerLink): number[] {
    if (this.outdated.size === 0) void Promise.resolve().then(this.sendRequests);
    let unused = this.outdated.get(link);
    if (unused === undefined) {
      unused = [];
      this.outdated.set(link, unused);
    }
    return unused;
  }

  private readonly sendRequests = (): void => {
    const { outdated } = this;
    this.outdated = new Map();
    if ([...outdated.keys()].some((link) => !this.grantsSlots(link))) this.sendWithoutSlots();
    for (const [link, unused] of outdated) this.sendRequest(link, unused);
  };

  private sendRequest(link: WorkerLink, unused: number[]): void {
    const first = this.grantsSlots(link) ? this.firstFor(link) : undefined;
    let count = 0;
    let isProbe = false;
    for (const line of this.lines.values()) {
      const asked = first !== undefined && line.accepts(link) ? (line.asked.get(link) ?? 0) : 0;
      count += Math.min(asked, line.size);
      isProbe ||= asked > 0 && asked !== ALL;
    }
    this.deps.streamTo(link).request({
      method: this.method,
      count: Math.min(count, SLOTS_PER_MESSAGE_MAX),
      priority: first?.priority ?? 'data',
      waitedMs: first === undefined ? 0 : Math.max(0, this.deps.clock.nowMs() - first.call.startedAtMs),
      isProbe,
      unused,
    });
  }

  private grantsSlots(link: WorkerLink): boolean {
    return (this.needsSlots || this.route(undefined).isLimited) && this.deps.streamTo(link).isSupported;
  }

  /** Sends calls to the workers that grant no slots, distributed by the balancing strategy. */
  private sendWithoutSlots(): void {
    for (const line of [...this.lines.values()]) this.sendLine(line);
  }

  private sendLine(line: Line): void {
    const route = this.route(line.first?.call.filter);
    const excluded = route.links.filter(
      (link) => !line.accepts(link) || this.grantsSlots(link) || link.channel.state === 'unavailable',
    );
    // A call that fails immediately may come back to this line.
    for (let left = line.size; left > 0 && line.first !== undefined; left -= 1) {
      const entry = line.first;
      const link = this.deps.router.pick(route, entry.call.options, excluded);
      if (link === undefined) return;
      this.leave(entry);
      entry.call.send(link, undefined);
    }
  }

  /** The interval grows with the pool, so that a client sends at most 1,000 updates per second. */
  private setTimer(): Timer {
    const intervalMs = Math.max(UPDATE_MS, this.route(undefined).links.length);
    this.timerDueMs = this.deps.clock.nowMs() + intervalMs;
    return this.deps.clock.setTimer(intervalMs, () => this.onTimer(intervalMs));
  }

  /** Requests slots from all workers for calls that have waited an interval, and sends the age of the new head call. */
  private onTimer(intervalMs: number): void {
    const lines = [...this.lines.values()];
    const nowMs = this.deps.clock.nowMs();
    const isStranded = (line: Line): boolean =>
      (line.pinned !== undefined || line.avoided.length > 0) &&
      !this.route(undefined).links.some((link) => line.accepts(link));
    this.wasBlocked = this.isTimerLate();
    this.timer = this.setTimer();
    if (lines.some(isStranded)) this.wake();
    for (const line of this.lines.values()) {
      if (!line.isBacklog && nowMs - line.sinceMs() >= intervalMs) this.askAll(line);
      else if (line.isBacklog && this.hasAdvanced) this.update(line);
    }
    this.hasAdvanced = false;
  }

  private timeoutError({ filter, startedAtMs }: QueuedCall): RpcError {
    const { length } = this.route(filter).links;
    const matching = filter === undefined ? '' : ` and matches ${JSON.stringify(filter)}`;
    const what =
      length > 0 && (this.needsSlots || this.route(filter).isLimited)
        ? `a free slot of ${this.method} (workers: ${length}, waiting calls: ${this.size})`
        : `a worker that serves ${this.method}${matching}`;
    const message = `the call timed out after ${Math.round(this.deps.clock.nowMs() - startedAtMs)} ms waiting for ${what}`;
    return RpcError.of('DEADLINE', message, { maybeExecuted: false });
  }
}

const ALL = Number.POSITIVE_INFINITY;
const NONE: readonly WorkerLink[] = [];
/** Key prefix of a line whose calls have a `hashKey`. Worker ids cannot contain it. */
const KEYED = '#';
const UPDATE_MS = 20;
/** Shorter than the 2 s for which a worker reserves a slot. */
const STALE_MS = 1_500;
