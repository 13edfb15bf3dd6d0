import { type Clock, type Logger, type NodeId, sameAddress, type Timer } from '../../base/index.js';
import type { WorkerChange, WorkerRecord, WorkerTable } from '../../registry/index.js';
import { ClassLatency, type NodeChannel } from '../../rpc/index.js';
import { USABILITY } from '../balancing/strategy.js';
import { pingWorker, WorkerHealth } from './health.js';
import { WorkerLink } from './link.js';
import type { OutlierDetector } from './outlier-detection.js';

export interface LinkSetDependencies {
  readonly table: WorkerTable;
  readonly open: (record: WorkerRecord) => NodeChannel;
  readonly outliers: OutlierDetector;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Up to this many workers, connections are opened eagerly; beyond that, on the first call. */
  readonly warmMax: number;
  /** The option `rpc.silenceMs`. */
  readonly silenceMs: number;
  /** Duration of a new worker's slow start. */
  readonly slowStartMs: number;
  /** Called when a worker was added or removed, or its registry record has changed. */
  readonly onLinks: () => void;
  /** Called when a worker is temporarily ejected after consecutive failures. */
  readonly onEjected?: ((worker: NodeId) => void) | undefined;
  /** Called when a worker's usability has risen. */
  readonly onUsable: () => void;
}

/**
 * Keeps one link for every worker in the registry's table. Links are opened and retired as the table changes. A timer
 * raises the weight of new workers, readmits ejected ones and checks the health of all.
 */
export class LinkSet {
  private readonly deps: LinkSetDependencies;
  private readonly linksById = new Map<NodeId, WorkerLink>();
  /** Links of workers that were removed from the table. A link stays here until its last call has ended. */
  private readonly retired = new Set<WorkerLink>();
  /** The latencies that closed channels have measured. */
  private readonly pastLatency = new ClassLatency();
  private readonly health = new Map<WorkerLink, WorkerHealth>();
  private readonly stopListening: (() => void)[];
  private timer: Timer | undefined;
  private closed = false;
  /** Whether workers that are added now get a slow start. */
  private slowStarts = false;

  constructor(deps: LinkSetDependencies) {
    this.deps = deps;
    const { table } = deps;
    this.stopListening = [
      table.onChange((change) => {
        this.applyChange(change);
        this.readmitLast();
      }),
      table.onLiveness((id, liveness) => {
        const link = this.linksById.get(id);
        if (link !== undefined) this.followBusy(link);
        link?.setLiveness(liveness);
        this.readmitLast();
      }),
    ];
    for (const worker of deps.table.list()) this.add(worker);
    this.setTimer();
  }

  /** Must be called when the first workers are known. Those that appear later are new and get a slow start. */
  start(): void {
    this.slowStarts = true;
  }

  get(id: NodeId | undefined): WorkerLink | undefined {
    return id === undefined ? undefined : this.linksById.get(id);
  }

  links(): readonly WorkerLink[] {
    return [...this.linksById.values()];
  }

  /** The number of in-flight calls, including those at workers that were removed. */
  outstanding(): number {
    let sum = 0;
    for (const link of this.linksById.values()) sum += link.outstanding;
    for (const link of this.retired) sum += link.outstanding;
    return sum;
  }

  /** The latencies of unary calls to all workers, including those that were removed. */
  latency(): ClassLatency {
    const sum = new ClassLatency();
    sum.merge(this.pastLatency);
    for (const link of this.linksById.values()) sum.merge(link.channel.latency);
    for (const link of this.retired) sum.merge(link.channel.latency);
    return sum;
  }

  /** Counts a failure that is the worker's fault, and ejects the worker after too many in a row. */
  countFailure(link: WorkerLink): void {
    const { outliers, clock, logger } = this.deps;
    if (link.retired || !outliers.countFailure(link.outlier, this.linksById.size, clock.nowMs())) return;
    link.refreshUsability();
    this.readmitLast();
    if (link.outlier.ejectedUntilMs === 0) return;
    this.deps.onEjected?.(link.record.id);
    logger.warn(
      { worker: link.record.id, failures: link.outlier.failures },
      'worker temporarily ejected after consecutive failed calls',
    );
  }

  async close(): Promise<void> {
    this.closed = true;
    for (const stop of this.stopListening) stop();
    this.timer?.cancel();
    const links = [...this.linksById.values(), ...this.retired];
    this.linksById.clear();
    this.retired.clear();
    for (const link of links) {
      link.retired = true;
      this.pastLatency.merge(link.channel.latency);
    }
    await Promise.all(links.map((link) => link.channel.close()));
  }

  private applyChange(change: WorkerChange): void {
    const { worker } = change;
    if (change.type === 'added') this.add(worker);
    else if (change.type === 'removed') this.retire(worker.id, change.cause === 'replaced');
    else if (sameProcess(worker, change.previous)) this.update(worker);
    else {
      this.retire(worker.id, !sameAddress(worker.address, change.previous.address));
      this.add(worker);
    }
    this.deps.onLinks();
  }

  private update(record: WorkerRecord): void {
    const link = this.linksById.get(record.id);
    if (link === undefined) return;
    link.update(record);
    this.setWeight(link, this.deps.clock.nowMs());
  }

  private add(record: WorkerRecord): void {
    const { clock, open, onUsable, table, warmMax, silenceMs } = this.deps;
    for (const link of this.retired) if (isSuccessor(record, link.record)) this.handOver(link, record);
    const knownSinceMs = this.slowStarts ? clock.nowMs() : Number.NEGATIVE_INFINITY;
    const link = new WorkerLink(record, open(record), knownSinceMs, onUsable);
    link.setLiveness(table.livenessOf(record.id));
    this.linksById.set(record.id, link);
    this.health.set(link, new WorkerHealth(link, clock.nowMs(), silenceMs));
    this.setWeight(link, clock.nowMs());
    if (this.linksById.size <= warmMax) link.channel.connect();
  }

  /**
   * Sends the worker no new calls, and closes its link when the in-flight calls have ended.
   *
   * @param closeNow whether to close the link immediately, because no reply can arrive; in-flight calls fail, and are
   *   retried at other workers where allowed
   */
  private retire(id: NodeId, closeNow: boolean): void {
    const link = this.linksById.get(id);
    if (link === undefined) return;
    this.linksById.delete(id);
    link.retired = true;
    link.refreshUsability();
    this.deps.outliers.forget(link.outlier);
    if (closeNow || link.outstanding === 0) this.drop(link);
    else this.retired.add(link);
  }

  /**
   * Another process has registered under the id of this link's worker, so calls waiting for the old process fail now.
   * If the new process has the same address, some calls may have reached it before this client was notified. In that
   * case it answers the ping, and they continue.
   */
  private handOver(link: WorkerLink, successor: WorkerRecord): void {
    if (!sameAddress(successor.address, link.record.address) || link.channel.state !== 'ready') {
      this.drop(link);
      return;
    }
    const { heardMs } = link.channel;
    const onSilence = (): void => {
      if (this.retired.has(link) && link.channel.heardMs === heardMs) this.drop(link);
    };
    pingWorker(link, { resolve: () => undefined, reject: onSilence });
  }

  private drop(link: WorkerLink): void {
    this.retired.delete(link);
    this.health.delete(link);
    this.pastLatency.merge(link.channel.latency);
    void link.channel.close();
  }

  private setTimer(): void {
    this.timer = this.deps.clock.setTimer(CHECK_INTERVAL_MS, () => this.checkAll(), { unref: true });
  }

  private checkAll(): void {
    if (this.closed) return;
    const nowMs = this.deps.clock.nowMs();
    this.deps.table.removeUnconfirmed(nowMs);
    for (const link of this.linksById.values()) this.check(link, nowMs);
    for (const link of this.retired) this.checkRetired(link, nowMs);
    this.readmitLast();
    this.rescueCalls();
    this.setTimer();
  }

  /** Retries the rescue of calls that found no other worker, or no retry budget, when theirs became unresponsive. */
  private rescueCalls(): void {
    for (const link of [...this.linksById.values(), ...this.retired]) link.rescueCalls();
  }

  /** When all other workers have failed or left, an ejected one is better than none. */
  private readmitLast(): void {
    const { outliers, clock } = this.deps;
    if (outliers.ejectedCount === 0) return;
    const links = this.links();
    if (links.some(({ usability }) => usability !== USABILITY.failed)) return;
    for (const link of links) {
      outliers.readmit(link.outlier, clock.nowMs());
      link.refreshUsability();
    }
  }

  /** Keeps the connections of a busy worker open until it can respond. */
  private followBusy(link: WorkerLink): void {
    const { table, clock, silenceMs } = this.deps;
    link.busyWith = table.busyWith(link.record);
    if (link.busyWith !== undefined) link.channel.keepOpen?.(clock.nowMs() + silenceMs);
  }

  private check(link: WorkerLink, nowMs: number): void {
    this.followBusy(link);
    this.setWeight(link, nowMs);
    if (this.deps.outliers.readmitWhenDue(link.outlier, nowMs)) link.refreshUsability();
    if (this.health.get(link)?.check(nowMs) !== 'failed') return;
    const { logger, silenceMs } = this.deps;
    const what = `nothing received from the worker for ${silenceMs} ms (rpc.silenceMs): its calls fail, reconnecting`;
    logger.warn({ worker: link.record.id }, what);
    this.reconnect(link);
  }

  private checkRetired(link: WorkerLink, nowMs: number): void {
    this.followBusy(link);
    // The lease of a CPU-starved worker may expire while its replies still arrive.
    const liveness = this.health.get(link)?.check(nowMs);
    if (link.outstanding === 0 || liveness === 'failed') this.drop(link);
  }

  /** Fails the in-flight calls of an unresponsive worker, and opens a new channel to it. */
  private reconnect(link: WorkerLink): void {
    const { record } = link;
    this.retire(record.id, true);
    this.add(record);
    this.deps.onLinks();
  }

  private setWeight(link: WorkerLink, nowMs: number): void {
    const { slowStartMs } = this.deps;
    const ageMs = nowMs - link.knownSinceMs;
    const share = ageMs >= slowStartMs ? 1 : Math.max(SHARE_MIN, ageMs / slowStartMs);
    link.weight = link.capacity * share;
  }
}

/** Whether `record` shows that the process behind `old` has ended, because another one has registered under its id. */
function isSuccessor(record: WorkerRecord, old: WorkerRecord): boolean {
  return record.id === old.id && record.instance !== old.instance;
}

function sameProcess(a: WorkerRecord, b: WorkerRecord): boolean {
  return a.instance === b.instance && sameAddress(a.address, b.address);
}

const CHECK_INTERVAL_MS = 100;
/** The share of its capacity that a worker gets at the beginning of its slow start. */
const SHARE_MIN = 0.1;
