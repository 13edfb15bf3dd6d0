import { type NodeId, STALL_MS, sameAddress, type Timer } from '../../base/index.js';
import type { WorkerChange, WorkerRecord, WorkerTable } from '../../registry/index.js';
import { ClassLatency, type NodeChannel } from '../../rpc/index.js';
import type { MethodLoad } from '../balancing/load.js';
import { isHealthy, type WorkerRoute } from '../balancing/route.js';
import type { Router } from '../balancing/router.js';
import type { ClientSizes } from '../balancing/sizes.js';
import { DemotedWorkers, type DemotedWorkersDependencies } from './demoted-workers.js';
import type { OutlierDetector } from './outlier-detection.js';
import { ReadinessPoller } from './readiness-poller.js';
import { type Lapse, RemoteWorker, type WorkerHost } from './remote-worker.js';
import { WorkerConnections } from './worker-connections.js';
import { type ProbeCallback, probeTimeoutMs, WorkerProbe } from './worker-probe.js';

export interface WorkerSetDependencies
  extends Pick<ClientSizes, 'connectedMax' | 'meshMax'>,
    Pick<DemotedWorkersDependencies, 'clock' | 'logger' | 'lapsedMsMax' | 'isRegistryCurrent'> {
  readonly table: WorkerTable;
  /** The id of the worker that this client belongs to, if any. */
  readonly ownId?: NodeId | undefined;
  readonly router: Router<RemoteWorker>;
  readonly open: (record: WorkerRecord) => NodeChannel;
  readonly outliers: OutlierDetector;
  /** Up to this many workers, connections are opened eagerly; beyond that, on the first call. */
  readonly warmMax: number;
  /** The option `rpc.silenceMs`. */
  readonly silenceMs: number;
  /** Duration of a new worker's slow start. */
  readonly slowStartMs: number;
  /** Called when a worker was added, removed or demoted, or its registry record has changed. */
  readonly onChanged: (worker: RemoteWorker) => void;
  /** Called when a worker is temporarily ejected after consecutive failures. */
  readonly onEjected?: ((id: NodeId) => void) | undefined;
  /** Called when a worker's usability has risen. */
  readonly onUsable: (worker: RemoteWorker) => void;
}

/**
 * The workers in the registry's table, and the channels to those in use. Workers are added and retired as the table
 * changes. A timer raises the weight of new workers, readmits ejected ones and checks the health of those with a channel.
 * A worker whose lease expires stays here, as one of the {@link DemotedWorkers}.
 */
export class WorkerSet {
  readonly connections: WorkerConnections;
  readonly demoted: DemotedWorkers;
  private readonly deps: WorkerSetDependencies;
  private readonly byId = new Map<NodeId, RemoteWorker>();
  private readonly readiness: ReadinessPoller;
  /** Workers that have left or were replaced. Each stays here until its last call has ended. */
  private readonly retired = new Set<RemoteWorker>();
  /** The latencies that closed channels have measured. */
  private readonly pastLatency = new ClassLatency();
  /** The workers that have a channel. */
  private readonly probes = new Map<RemoteWorker, WorkerProbe>();
  /** The workers of `byId` for which the timer may have something to do. */
  private readonly watched = new Set<RemoteWorker>();
  private readonly host: WorkerHost;
  private readonly stopListening: (() => void)[];
  private timer: Timer | undefined;
  private checkedAtMs: number;
  /** The wall-clock time when this process was last seen running, and the clock time when it last resumed after a pause. */
  private runningWallMs: number;
  private resumedMs = Number.NEGATIVE_INFINITY;
  private closed = false;
  /** Whether workers that are added now get a slow start. */
  private slowStarts = false;

  constructor(deps: WorkerSetDependencies) {
    this.deps = deps;
    const { table, clock } = deps;
    this.checkedAtMs = clock.nowMs();
    this.runningWallMs = clock.wallMs();
    this.host = {
      ownId: deps.ownId,
      open: (worker) => this.open(worker),
      isSaturated: () => this.connections.isSaturated,
      onUsable: deps.onUsable,
    };
    this.connections = new WorkerConnections({ ...deps, disconnect: (worker) => this.disconnect(worker) });
    this.demoted = new DemotedWorkers({
      ...deps,
      workerCount: () => this.byId.size,
      ping: (worker) => this.probeOf(worker)?.confirm(),
    });
    this.readiness = new ReadinessPoller({
      ...deps,
      probeOf: (worker) => this.probeOf(worker),
      disconnect: (worker) => this.connections.disconnectIfUnused(worker),
    });
    this.stopListening = [
      table.onChange((change) => {
        this.applyChange(change);
        this.readmitIfNoneHealthy();
      }),
      table.onLapsed((record, ageMs) => {
        if (this.byId.has(record.id) || ageMs >= deps.lapsedMsMax) return;
        this.add(record, { atMs: clock.nowMs() - ageMs, ageMs });
      }),
      table.onLiveness((id) => {
        const worker = this.byId.get(id);
        if (worker === undefined) return;
        this.keepOpenIfBusy(worker);
        this.setClusterView(worker, undefined);
        this.readmitIfNoneHealthy();
      }),
    ];
    for (const record of deps.table.list()) this.add(record);
    this.setTimer();
  }

  /** Must be called when the first workers are known. Those that appear later are new and get a slow start. */
  start(): void {
    this.slowStarts = true;
  }

  /** Whether the cluster is so large that the client connects only for calls, and closes unused connections. */
  get connectsOnDemand(): boolean {
    const { table, meshMax } = this.deps;
    return Math.max(this.byId.size, table.incomingSize) > meshMax;
  }

  get(id: NodeId | undefined): RemoteWorker | undefined {
    return id === undefined ? undefined : this.byId.get(id);
  }

  /** All workers except dropped ones. */
  list(): readonly RemoteWorker[] {
    return [...this.byId.values()].filter(({ standing }) => standing.presence !== 'dropped');
  }

  /** The workers that respond although their leases have expired. */
  lapsed(): readonly RemoteWorker[] {
    return this.demoted.list().filter(({ lapse, standing }) => lapse !== undefined && standing.presence === 'running');
  }

  /** Looks for more workers for a route, among the ejected and the demoted ones. */
  seek(route: WorkerRoute<RemoteWorker>, subset?: readonly RemoteWorker[]): void {
    this.readmitIfNoneHealthy(route.workers);
    this.demoted.seek(route, subset);
  }

  /** The number of in-flight calls, including those at workers that were removed. */
  outstanding(): number {
    let sum = 0;
    for (const worker of this.byId.values()) sum += worker.outstanding;
    for (const worker of this.retired) sum += worker.outstanding;
    return sum;
  }

  /** The latencies of unary calls to all workers, including those that were removed. */
  latency(): ClassLatency {
    const sum = new ClassLatency();
    sum.merge(this.pastLatency);
    for (const worker of this.probes.keys()) sum.merge(worker.channel.latency);
    return sum;
  }

  /** Counts a failure that is the worker's fault, and ejects the worker after too many in a row. */
  countFailure(worker: RemoteWorker, load?: MethodLoad): void {
    const { outliers, clock, logger } = this.deps;
    // A series counts as load only once. Otherwise the worker would get too few calls to be ejected and reported.
    if (!outliers.isInSeries(worker.outlier)) load?.onFailure(worker);
    if (worker.retired || !outliers.countFailure(worker.outlier, this.countInUse(), clock.nowMs())) return;
    worker.refreshStanding();
    this.readmitIfNoneHealthy();
    if (worker.outlier.ejectedUntilMs === 0) return;
    this.deps.onEjected?.(worker.record.id);
    logger.warn(
      { worker: worker.record.id, failures: worker.outlier.failures },
      'worker temporarily ejected after consecutive failed calls',
    );
  }

  /** Records that a worker has shed a call. That explains its timeouts, and ejecting it would only overload the others more. */
  markOverloaded(worker: RemoteWorker): void {
    const nowMs = this.deps.clock.nowMs();
    worker.overloadedUntilMs = nowMs + OVERLOADED_MS;
    this.deps.outliers.readmit(worker.outlier, nowMs);
    worker.refreshStanding();
  }

  /** Connects to a worker without a call, if the client has room for another connection. */
  connect(worker: RemoteWorker): void {
    const { channel } = worker;
    if (!worker.retired && this.connections.request(worker) === undefined) channel.connect();
  }

  /**
   * Whether a worker's connection is open, but nothing recent shows that it works. The worker may have died, or have given
   * up on this process while that was paused. A handshake is proof enough, and so is a busy notice.
   */
  isQuiet(worker: RemoteWorker, nowMs = this.deps.clock.nowMs()): boolean {
    this.noticePause(nowMs);
    if (!worker.isConnected || worker.busyWith !== undefined) return false;
    return !worker.hasRespondedSince(Math.max(nowMs - QUIET_MS, this.resumedMs + STALL_MS));
  }

  /**
   * Packets that have waited in the socket during a pause seem new just after it. Only the wall clock shows every pause,
   * because the monotonic one stops while the machine is suspended.
   */
  private noticePause(nowMs: number): void {
    const wallMs = this.deps.clock.wallMs();
    if (wallMs - this.runningWallMs > QUIET_MS) this.resumedMs = nowMs;
    this.runningWallMs = wallMs;
  }

  /** See {@link WorkerProbe.probe}. */
  probe(worker: RemoteWorker, done?: ProbeCallback): void {
    const probe = this.probeOf(worker);
    if (probe === undefined) done?.(false);
    else probe.probe(done);
  }

  /** Creates the worker's channel if necessary. Returns `undefined` if it is closed. */
  private probeOf(worker: RemoteWorker): WorkerProbe | undefined {
    return worker.channel.state === 'closed' ? undefined : this.probes.get(worker);
  }

  async close(): Promise<void> {
    this.closed = true;
    for (const stop of this.stopListening) stop();
    this.timer?.cancel();
    const workers = [...this.byId.values(), ...this.retired];
    this.byId.clear();
    this.retired.clear();
    for (const worker of workers) {
      worker.retired = true;
      this.demoted.forget(worker);
    }
    await Promise.all(workers.map((worker) => this.closeChannel(worker)));
  }

  /**
   * The number of workers of which a share may be ejected. An ejected member of a subset is replaced, so a call that fails
   * everywhere would otherwise connect the client to half of a large cluster.
   */
  private countInUse(): number {
    const known = this.byId.size - this.demoted.list().filter(({ standing }) => standing.presence === 'dropped').length;
    return Math.min(known, Math.max(this.deps.meshMax, this.connections.size));
  }

  private applyChange(change: WorkerChange): void {
    const { worker: record } = change;
    const known = this.byId.get(record.id);
    if (change.type !== 'removed') this.put(record, known);
    else if (
      change.cause !== 'expired' ||
      known === undefined ||
      known.standing.isDraining ||
      this.deps.lapsedMsMax === 0
    ) {
      this.retire(record.id, change.cause === 'replaced');
    } else this.setClusterView(known, { atMs: this.deps.clock.nowMs(), ageMs: 0 });
    if (known !== undefined) this.deps.onChanged(known);
  }

  private put(record: WorkerRecord, known: RemoteWorker | undefined): void {
    if (known !== undefined && sameProcess(record, known.record)) {
      known.update(record);
      this.setClusterView(known, undefined);
      this.setWeight(known, this.deps.clock.nowMs());
      this.watched.add(known);
      return;
    }
    if (known !== undefined) this.retire(record.id, !sameAddress(record.address, known.record.address));
    this.add(record);
  }

  /** @param timeouts see {@link DemotedWorkers.update} */
  private add(record: WorkerRecord, lapse?: Lapse, timeouts?: number): void {
    const { clock, table, onChanged } = this.deps;
    for (const worker of this.retired) if (isSuccessor(record, worker.record)) this.dropIfReplaced(worker, record);
    const knownSinceMs = this.slowStarts ? clock.nowMs() : Number.NEGATIVE_INFINITY;
    const worker = new RemoteWorker(record, knownSinceMs, this.host);
    worker.liveness = table.livenessOf(record.id);
    worker.lapse = lapse;
    this.byId.set(record.id, worker);
    this.watched.add(worker);
    this.setWeight(worker, clock.nowMs());
    this.demoted.update(worker, timeouts);
    // Without a channel, a worker that has just been unresponsive would count as healthy.
    if (timeouts !== undefined && !worker.standing.isDemoted) worker.channel.connect();
    else this.warmUp(worker);
    onChanged(worker);
  }

  private open(worker: RemoteWorker): NodeChannel {
    const { open, silenceMs } = this.deps;
    const channel = open(worker.record);
    if (worker.retired) {
      void channel.close();
      return channel;
    }
    channel.setConnectGate?.(() => this.connections.request(worker));
    channel.onState((state) => {
      if (state === 'closed' && !this.probes.has(worker)) return;
      this.connections.onState(worker);
      worker.refreshStanding();
    });
    const onPong = (): void => this.demoted.confirm(worker);
    this.probes.set(worker, new WorkerProbe(worker, channel, { silenceMs, onPong }));
    this.watched.add(worker);
    return channel;
  }

  /** In a large cluster, all clients would connect to the same first workers, which few of them then call. */
  private warmUp(worker: RemoteWorker): void {
    const { table, warmMax } = this.deps;
    if (worker.standing.isDemoted || table.size > warmMax || this.connectsOnDemand) return;
    if (worker.calls === 0) worker.release();
    worker.channel.connect();
  }

  /** Applies a change of the cluster's view of a worker. */
  private setClusterView(worker: RemoteWorker, lapse: Lapse | undefined): void {
    const wasDemoted = worker.standing.isDemoted;
    worker.lapse = lapse;
    worker.liveness = this.deps.table.livenessOf(worker.record.id);
    this.demoted.update(worker);
    if (worker.standing.isDemoted === wasDemoted) return;
    this.warmUp(worker);
    this.deps.onChanged(worker);
  }

  /**
   * Sends the worker no new calls, and closes its channel when the in-flight calls have ended.
   *
   * @param closeNow whether to close the channel immediately, because no reply can arrive; in-flight calls fail, and are
   *   retried at other workers where allowed
   */
  private retire(id: NodeId, closeNow: boolean): void {
    const worker = this.byId.get(id);
    if (worker === undefined) return;
    this.byId.delete(id);
    this.watched.delete(worker);
    this.demoted.forget(worker);
    worker.retired = true;
    worker.refreshStanding();
    this.deps.outliers.forget(worker.outlier);
    if (closeNow || worker.outstanding === 0) this.drop(worker);
    else this.retired.add(worker);
  }

  /**
   * Another process has registered under the id of this worker, so calls waiting for the old process fail now.
   * If the new process has the same address, some calls may have reached it before this client was notified. In that
   * case it answers the ping, and they continue.
   */
  private dropIfReplaced(worker: RemoteWorker, successor: WorkerRecord): void {
    if (!sameAddress(successor.address, worker.record.address) || worker.openChannel?.isSending !== true) {
      this.drop(worker);
      return;
    }
    const { heardMs } = worker.channel;
    this.probeOf(worker)?.ping(probeTimeoutMs(worker.channel), (error) => {
      if (error !== undefined && this.retired.has(worker) && worker.channel.heardMs === heardMs) this.drop(worker);
    });
  }

  private drop(worker: RemoteWorker): void {
    this.retired.delete(worker);
    void this.closeChannel(worker);
  }

  /** Closes the channel to a worker that may get calls again later. */
  private disconnect(worker: RemoteWorker): void {
    void this.closeChannel(worker);
    worker.detachChannel();
  }

  private closeChannel(worker: RemoteWorker): Promise<void> | undefined {
    if (!this.probes.delete(worker)) return undefined;
    this.connections.forget(worker);
    this.pastLatency.merge(worker.channel.latency);
    return worker.channel.close();
  }

  private setTimer(): void {
    this.timer = this.deps.clock.setTimer(CHECK_INTERVAL_MS, () => this.checkAll(), { unref: true });
  }

  private checkAll(): void {
    if (this.closed) return;
    const nowMs = this.deps.clock.nowMs();
    // A long step means that this process was paused. Answers that arrived meanwhile have not been read yet.
    const stepMs = Math.min(nowMs - this.checkedAtMs, STEP_MAX_MS);
    this.checkedAtMs = nowMs;
    this.noticePause(nowMs);
    this.deps.table.removeUnconfirmed(nowMs);
    const ended = this.demoted.check(nowMs);
    for (const { record } of ended) this.retire(record.id, false);
    for (const worker of ended) this.deps.onChanged(worker);
    for (const worker of this.watched) this.check(worker, nowMs);
    for (const worker of this.retired) if (worker.outstanding === 0) this.drop(worker);
    for (const [worker, probe] of this.probes) this.checkChannel(worker, probe, stepMs);
    this.connections.check(nowMs, this.connectsOnDemand);
    this.readmitIfNoneHealthy();
    // Calls may have found no other worker, or no retry budget, when theirs became unresponsive.
    for (const worker of [...this.probes.keys()]) worker.rescueCalls();
    this.setTimer();
  }

  /** When all other workers have failed, left or are unreachable, an ejected one is better than none. */
  private readmitIfNoneHealthy(among?: readonly RemoteWorker[]): void {
    const { outliers, clock } = this.deps;
    if (outliers.ejectedCount === 0) return;
    for (const worker of among ?? this.byId.values()) if (isHealthy(worker)) return;
    for (const worker of among ?? this.list()) {
      outliers.readmit(worker.outlier, clock.nowMs());
      worker.refreshStanding();
    }
  }

  /** Keeps the connections of a busy worker open until it can respond. */
  private keepOpenIfBusy(worker: RemoteWorker): void {
    const { table, clock, silenceMs } = this.deps;
    worker.busyWith = table.busyWith(worker.record);
    if (worker.busyWith !== undefined) worker.openChannel?.keepOpen?.(clock.nowMs() + silenceMs);
  }

  private check(worker: RemoteWorker, nowMs: number): void {
    this.setWeight(worker, nowMs);
    if (worker.unready !== undefined) this.readiness.poll(worker, nowMs);
    if (this.deps.outliers.readmitWhenDue(worker.outlier, nowMs)) worker.refreshStanding();
    if (isSettled(worker)) this.watched.delete(worker);
  }

  private checkChannel(worker: RemoteWorker, probe: WorkerProbe, stepMs: number): void {
    this.keepOpenIfBusy(worker);
    // Calls that wait for a slot send nothing that would reveal a connection that has expired during a pause.
    const isUnproven = worker.isConnected && !worker.hasRespondedSince(this.resumedMs + STALL_MS);
    if (worker.isAskedForSlots && isUnproven) probe.probe();
    probe.check(stepMs);
    if (!probe.hasFailed) return;
    if (worker.retired) this.drop(worker);
    else this.reconnect(worker);
  }

  /** Fails the in-flight calls of an unresponsive worker, and opens a new channel to it. */
  private reconnect(worker: RemoteWorker): void {
    const { logger, silenceMs, onChanged } = this.deps;
    const { record, lapse, demotion } = worker;
    const earlierTimeouts = demotion?.evidence === 'silent' ? demotion.timeouts : 0;
    const what = `nothing received from the worker for ${silenceMs} ms (rpc.silenceMs): its calls fail, reconnecting`;
    // The directors report a lapsed worker, and one that is known to be silent has been reported before.
    if (lapse === undefined && earlierTimeouts === 0) logger.warn({ worker: record.id }, what);
    this.retire(record.id, true);
    this.add(record, lapse, earlierTimeouts + 1);
    onChanged(worker);
  }

  private setWeight(worker: RemoteWorker, nowMs: number): void {
    const { slowStartMs } = this.deps;
    const ageMs = nowMs - worker.knownSinceMs;
    const share = ageMs >= slowStartMs ? 1 : Math.max(SHARE_MIN, ageMs / slowStartMs);
    worker.weight = worker.capacity * share;
  }
}

/** Whether nothing about a worker changes with time. */
function isSettled({ openChannel, weight, capacity, unready, outlier }: RemoteWorker): boolean {
  return openChannel === undefined && weight === capacity && unready === undefined && outlier.ejections === 0;
}

/** Whether `record` shows that the process behind `old` has ended, because another one has registered under its id. */
function isSuccessor(record: WorkerRecord, old: WorkerRecord): boolean {
  return record.id === old.id && record.instance !== old.instance;
}

function sameProcess(a: WorkerRecord, b: WorkerRecord): boolean {
  return a.instance === b.instance && sameAddress(a.address, b.address);
}

const CHECK_INTERVAL_MS = 100;
/** A connection counts as working for this long after its last packet. */
const QUIET_MS = 500;
/** Maximum time that one check may add to a worker's silence. */
const STEP_MAX_MS = 200;
/** The share of its capacity that a worker gets at the beginning of its slow start. */
const SHARE_MIN = 0.1;
/** How long a worker counts as overloaded after it has shed a call. */
const OVERLOADED_MS = 1_000;
