import { type Clock, LIMITS, type Logger } from '../../base/index.js';
import { recordBytes } from '../../registry/index.js';
import { isHealthy, matchesRoute, type WorkerRoute } from '../balancing/route.js';
import type { RemoteWorker } from './remote-worker.js';

export interface DemotedWorkersDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The option `balancing.lapsedMsMax`. */
  readonly lapsedMsMax: number;
  /** The number of all workers that the client knows. */
  readonly workerCount: () => number;
  /** Whether a director is keeping the client's registry up to date. */
  readonly isRegistryCurrent: () => boolean;
  /** Pings a worker, and connects if necessary. An answer must lead to {@link DemotedWorkers.confirm}. */
  readonly ping: (worker: RemoteWorker) => void;
  /** Called when a dropped worker may have to return to its routes. */
  readonly onChanged: (worker: RemoteWorker) => void;
}

/**
 * The workers that a client keeps although the cluster has given up on them, so that calls do not depend on directors and
 * gossip being on time.
 *
 * A worker is *demoted* when gossip declares it failed, or when it has *lapsed*: its lease has expired, and it has left
 * the registry. It gets calls only after it has responded to this client. A lapsed worker that stays silent is *dropped*.
 * The client tries it again, with growing pauses, only while a call finds no healthy worker or most workers are demoted.
 */
export class DemotedWorkers {
  private readonly deps: DemotedWorkersDependencies;
  private readonly workers = new Set<RemoteWorker>();
  private checkedAtMs: number;
  /** How many more workers the client may connect to before the next {@link check}. */
  private connectsLeft = CONNECTS_PER_CHECK;

  constructor(deps: DemotedWorkersDependencies) {
    this.deps = deps;
    this.checkedAtMs = deps.clock.nowMs();
  }

  list(): readonly RemoteWorker[] {
    return [...this.workers];
  }

  /**
   * Demotes a worker or ends its demotion. Must be called when its `lapse` or `liveness` has changed.
   *
   * @param timeouts how many attempts to reach the worker have timed out, if this demotes it
   */
  update(worker: RemoteWorker, timeouts = 0): void {
    if (worker.lapse === undefined && worker.liveness !== 'failed') this.forget(worker);
    else if (worker.demotion === undefined) {
      const retryAtMs = this.deps.clock.nowMs() + pauseMsAfter(timeouts);
      worker.demotion = { evidence: timeouts === 0 ? 'none' : 'silent', timeouts, retryAtMs };
      this.workers.add(worker);
      if (worker.connection !== 'idle') this.deps.ping(worker);
    }
    worker.refreshStanding();
  }

  /** Must be called when a worker has answered a ping. */
  confirm(worker: RemoteWorker): void {
    const { demotion, lapse, record } = worker;
    if (demotion === undefined || demotion.evidence === 'responds') return;
    demotion.evidence = 'responds';
    const why = lapse === undefined ? 'gossip has declared the worker failed' : "the worker's lease has expired";
    this.deps.logger.warn({ worker: record.id }, `${why}, but it responds to this client and stays in use`);
    worker.refreshStanding();
    this.deps.onChanged(worker);
  }

  forget(worker: RemoteWorker): void {
    worker.demotion = undefined;
    this.workers.delete(worker);
  }

  /**
   * Connects to workers of a route about which nothing is known. If the route has no healthy one, also to silent ones.
   *
   * @param subset the workers that are enough for the client's load, as long as one of them may take calls
   */
  seek(route: WorkerRoute, subset: readonly RemoteWorker[] | undefined): void {
    if (this.workers.size === 0) return;
    if (
      subset?.some((worker) => isHealthy(worker) || (worker.standing.isAwaited && worker.connection !== 'connecting'))
    ) {
      this.connect(({ standing }) => standing.isAwaited, subset);
      return;
    }
    const triesSilent = !route.workers.some(isHealthy);
    this.connect((worker) => (triesSilent || worker.standing.isAwaited) && matchesRoute(worker.record, route));
  }

  /** Returns a worker of the route that has lapsed so recently that it is likely to register again, or to be restarted. */
  justLapsed(route: WorkerRoute): RemoteWorker | undefined {
    const sinceMs = this.deps.clock.nowMs() - JUST_LAPSED_MS;
    for (const worker of this.workers) {
      const { lapse, record, standing } = worker;
      const isRecent = lapse !== undefined && lapse.atMs > sinceMs;
      if (isRecent && !standing.isDraining && matchesRoute(record, route)) return worker;
    }
    return undefined;
  }

  /**
   * Must be called about every 100 ms. Returns the lapsed workers that the client has to retire.
   *
   * A lapsed worker may be missing changes of the access rules, so it is used for a limited time. Time in which this client
   * reaches no director does not count, because the worker may have registered again.
   */
  check(nowMs: number): RemoteWorker[] {
    const { isRegistryCurrent, lapsedMsMax, logger } = this.deps;
    const elapsedMs = isRegistryCurrent() ? nowMs - this.checkedAtMs : 0;
    this.checkedAtMs = nowMs;
    this.connectsLeft = CONNECTS_PER_CHECK;
    if (2 * this.workers.size > this.deps.workerCount()) this.connect(({ standing }) => !standing.isAwaited);
    const ended: RemoteWorker[] = [];
    let unusedBytes = 0;
    for (const worker of this.workers) {
      const { lapse, record, connection } = worker;
      if (lapse === undefined) continue;
      lapse.ageMs += elapsedMs;
      const isUnused = connection === 'idle';
      if (isUnused) unusedBytes += recordBytes(record);
      const isSurplus = isUnused && unusedBytes > LIMITS.lapsedWorkersBytesMax;
      if (lapse.ageMs < lapsedMsMax && !isSurplus) continue;
      ended.push(worker);
      const what = `the worker has had no lease for ${lapsedMsMax} ms (balancing.lapsedMsMax), and gets no more calls`;
      if (worker.standing.presence === 'running') logger.warn({ worker: record.id }, what);
    }
    return ended;
  }

  private connect(isWanted: (worker: RemoteWorker) => boolean, among: Iterable<RemoteWorker> = this.workers): void {
    const nowMs = this.deps.clock.nowMs();
    for (const worker of among) {
      if (this.connectsLeft === 0) return;
      const isDue = worker.connection === 'idle' && nowMs >= (worker.demotion?.retryAtMs ?? nowMs);
      if (!isDue || !isWanted(worker)) continue;
      this.connectsLeft -= 1;
      this.deps.ping(worker);
    }
  }
}

/** The pause doubles with each timeout after the second, because the worker is probably dead. */
function pauseMsAfter(timeouts: number): number {
  return timeouts <= 1 ? 0 : Math.min(PAUSE_MS_MAX, PAUSE_MS * 2 ** (timeouts - 2));
}

const PAUSE_MS = 5_000;
const PAUSE_MS_MAX = 60_000;
/** Thousands of workers may lapse together, and must not get a handshake from every client at the same moment. */
const CONNECTS_PER_CHECK = 4;
/** Long enough for a supervisor to restart a worker, or for slow directors to accept its registration. */
const JUST_LAPSED_MS = 10_000;
