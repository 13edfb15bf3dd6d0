import { hasWaited, LoadShedder, type TimedCall, timeoutOf } from './load-shedder.js';
import { type OverloadEvidence, QueueDiscipline } from './queue-discipline.js';

/**
 * Divides the calls of a queue into groups, so that a call is shed only for what has happened to calls like it (decision 0022).
 *
 * The groups form trees. A root stands for a kind of work, such as a method, and sheds no call of another root.
 * Below it are the senders: certificates or filters, and then their fairness keys.
 */
export class CallGroups {
  private readonly roots = new Map<string, CallGroup>();
  /** All groups, the least recently used first. */
  private readonly recent = new Set<CallGroup>();
  /** Sees all calls, and judges none. */
  private readonly overall = new LoadShedder();

  /** Returns the group of a call. Keep it until the call has ended. */
  of(work: string, ...sender: readonly string[]): CallGroup {
    let group = this.obtain(undefined, work);
    for (const name of sender) group = this.obtain(group, name);
    for (let used: CallGroup | undefined = group; used !== undefined; used = used.parent) {
      this.recent.delete(used);
      this.recent.add(used);
    }
    if (this.recent.size > GROUPS_MAX) this.evict();
    return group;
  }

  /** Whether any group has lately lost a call. */
  isOverloaded(nowMs: number): boolean {
    return this.overall.isOverloaded(nowMs);
  }

  /** Records that the whole queue was empty, and that a call did not have to wait. If that ends an overload, forgets all groups. */
  onIdle(nowMs: number): void {
    if (!this.isOverloaded(nowMs)) return;
    this.overall.onSpareCapacity(nowMs);
    if (this.isOverloaded(nowMs)) return;
    this.roots.clear();
    this.recent.clear();
  }

  private obtain(parent: CallGroup | undefined, name: string): CallGroup {
    const siblings = parent?.children ?? this.roots;
    let group = siblings.get(name);
    if (group === undefined) {
      group = new CallGroup(name, parent, this.overall);
      siblings.set(name, group);
    }
    return group;
  }

  /** Forgets half of the groups. Their next calls run unless there is new evidence. */
  private evict(): void {
    for (const group of this.recent) {
      if (this.recent.size <= GROUPS_MAX / 2) return;
      this.recent.delete(group);
      (group.parent?.children ?? this.roots).delete(group.name);
    }
  }
}

/**
 * The calls of one sender for one kind of work. A sender below its share of a fair queue misses no deadlines, so it is not shed.
 *
 * An overload can also consist of many senders that each leave before the queue has learnt from them. So a parent pools the evidence of
 * its occasional senders, and applies it to them once several have lost calls.
 */
export class CallGroup implements OverloadEvidence {
  readonly name: string;
  readonly parent: CallGroup | undefined;
  readonly children = new Map<string, CallGroup>();
  private readonly overall: LoadShedder;
  private readonly shedder = new LoadShedder();
  private discipline = new QueueDiscipline(this);
  private waiting = 0;
  private hasLost = false;
  /** The waiting call that found no other call of the group before it. */
  private leader: TimedCall | undefined;
  /** A sender is steady once its calls have kept ending for some time, until it pauses. Otherwise it is occasional. */
  private isSteady = false;
  private activeSinceMs = 0;
  private pausesAtMs = Number.NEGATIVE_INFINITY;
  /** The last few occasional children that have lost a call in the current overload. */
  private losers: readonly CallGroup[] = [];

  constructor(name: string, parent: CallGroup | undefined, overall: LoadShedder) {
    this.name = name;
    this.parent = parent;
    this.overall = overall;
  }

  /** Counts a call that begins to wait. */
  enter(call: TimedCall): void {
    this.waiting += 1;
    if (this.waiting > 1) return;
    this.discipline = new QueueDiscipline(this);
    this.leader = call;
  }

  /** Counts a call that stops waiting, for any reason. */
  leave(call: TimedCall): void {
    this.waiting -= 1;
    if (call === this.leader) this.leader = undefined;
  }

  /** Returns whether the group's oldest waiting call must be rejected, and records it if so. */
  sheds(oldest: TimedCall, nowMs: number): boolean {
    return this.discipline.sheds(oldest, this.waiting, nowMs);
  }

  /** Whether the newest call should start next. A queue that must keep its order does not ask. */
  prefersNewest(oldest: TimedCall, newest: TimedCall, nowMs: number): boolean {
    return this.discipline.prefersNewest(oldest, newest, nowMs);
  }

  /** Records that a waiting call starts. Call it before {@link leave}. */
  onStart(call: TimedCall, nowMs: number): void {
    this.discipline.onStart();
    if (call === this.leader && !hasWaited(call, nowMs)) this.onSpareCapacity(nowMs);
  }

  /** Records that a call did not have to wait. */
  onSpareCapacity(nowMs: number): void {
    this.shedder.onSpareCapacity(nowMs);
    this.poolingParent(nowMs)?.onSpareCapacity(nowMs);
  }

  /** Records a call that has left the queue at `dequeuedMs`, and has now finished or timed out. */
  onEnd(call: TimedCall, dequeuedMs: number, nowMs: number): void {
    this.overall.onEnd(call, dequeuedMs, nowMs);
    this.record(call, nowMs, (shedder) => shedder.onEnd(call, dequeuedMs, nowMs));
  }

  onMiss(call: TimedCall, nowMs: number): void {
    this.record(call, nowMs, (shedder) => {
      shedder.onMiss(call, nowMs);
      return true;
    });
  }

  affects(call: TimedCall, nowMs: number): boolean {
    return this.shedder.affects(call, nowMs) || this.crowd(call, nowMs) !== undefined;
  }

  /** Unlike {@link affects}, this lasts until the whole queue has recovered. A sender may lose no calls only because it is paced. */
  isPartOfOverload(call: TimedCall, nowMs: number): boolean {
    return this.affects(call, nowMs) || (this.hasLost && this.overall.affects(call, nowMs));
  }

  neededMs(call: TimedCall, nowMs: number): number {
    // A sender that gets a slot immediately is not behind the others, which may be waiting for limits of their own.
    const judge = this.shedder.hadSpareCapacityFor(call) ? this : (this.crowd(call, nowMs) ?? this);
    const source = this.shedder.durations.isEmpty ? judge.shedder : this.shedder;
    const neededMs = judge.shedder.neededMs(call, source.durations);
    if (!source.isStale(call, nowMs)) return neededMs;
    // Other groups may show that calls are fast again.
    return Math.min(neededMs, judge.shedder.neededMs(call, this.overall.durations));
  }

  /** The parent, if this sender is occasional. */
  private poolingParent(nowMs: number): CallGroup | undefined {
    return this.isSteady && nowMs < this.pausesAtMs ? undefined : this.parent;
  }

  /** The nearest ancestor whose pooled evidence threatens a call. */
  private crowd(call: TimedCall, nowMs: number): CallGroup | undefined {
    const parent = this.poolingParent(nowMs);
    if (parent === undefined) return undefined;
    return parent.losers.length === CROWD_MIN && parent.shedder.affects(call, nowMs)
      ? parent
      : parent.crowd(call, nowMs);
  }

  /** @param tell passes the call's outcome to a shedder, and returns whether that counts as a lost call */
  private record(call: TimedCall, nowMs: number, tell: (shedder: LoadShedder) => boolean): void {
    if (call.isExempt) return;
    const isLost = tell(this.shedder);
    this.hasLost ||= isLost;
    if (isLost) this.overall.onMiss(call, nowMs);
    let isPooled = true;
    for (let group: CallGroup = this; group.parent !== undefined; group = group.parent) {
      const { parent } = group;
      group.markActive(call, nowMs);
      isPooled &&= group.poolingParent(nowMs) !== undefined;
      if (!isPooled) continue;
      if (isLost) parent.addLoser(group, nowMs);
      tell(parent.shedder);
    }
  }

  private markActive(call: TimedCall, nowMs: number): void {
    const { parent } = this;
    const timeoutMs = timeoutOf(call);
    if (!Number.isFinite(timeoutMs)) return;
    if (nowMs >= this.pausesAtMs) this.activeSinceMs = nowMs;
    this.pausesAtMs = nowMs + timeoutMs;
    this.isSteady = nowMs - this.activeSinceMs >= STEADY_TIMEOUTS * timeoutMs;
    if (this.isSteady && parent?.losers.includes(this)) parent.losers = parent.losers.filter((loser) => loser !== this);
  }

  private addLoser(child: CallGroup, nowMs: number): void {
    const others = this.shedder.isOverloaded(nowMs) ? this.losers.filter((loser) => loser !== child) : [];
    this.losers = [...others, child].slice(-CROWD_MIN);
  }
}

/** Callers can invent any number of keys. */
const GROUPS_MAX = 2_048;
/** Longer than any single burst can wait. */
const STEADY_TIMEOUTS = 2;
/** Fewer senders than this never get another one shed. */
const CROWD_MIN = 4;
