import { setMaxListeners } from 'node:events';
import type { Prng } from '../../../../src/base/index.js';
import type { ClusterClient } from '../../../../src/index.js';
import type { PatientClock } from '../patient-clock.js';
import { ActorUse, type Lists } from './actors.js';
import { CallUse, type EndedCall } from './calls.js';
import { Failures } from './failures.js';
import { JobUse } from './jobs.js';
import { KeyUse, type KeyUser, keyUserOf, PREFIX } from './keys.js';
import { LockUse } from './locks.js';
import { readKeys, WatchUse } from './watches.js';

export interface NamedClient {
  readonly name: string;
  readonly client: ClusterClient;
}

export interface WorkloadOptions {
  readonly clients: readonly NamedClient[];
  readonly etcdUsers: readonly KeyUser[];
  /** A client with all permissions. */
  readonly operator: ClusterClient;
  /** The file of each worker. Without workers, the clients use only the store. */
  readonly executedFiles: readonly string[];
  readonly clock: PatientClock;
  onWrong(message: string): void;
  onCallFailed(call: EndedCall): void;
  /** Waits for a condition. The run fails if that takes too long. */
  demand(what: string, isSo: () => boolean | Promise<boolean>): Promise<void>;
}

/** What a backup or a surviving director contains. */
export interface StoreCopy {
  readonly keys: ReadonlyMap<string, string>;
  readonly lists: Lists;
  /** It may contain further jobs. */
  readonly jobIds: ReadonlySet<number>;
}

/** Everything that the clients do, and the checks of its results. */
export class Workload {
  readonly prefix = PREFIX;
  readonly clients: readonly NamedClient[];
  readonly failures: Failures;
  readonly keys: KeyUse;
  readonly calls: CallUse;
  readonly locks: LockUse;
  readonly watches: WatchUse;
  readonly actors: ActorUse;
  readonly jobs: JobUse;
  private readonly options: WorkloadOptions;
  private readonly hasWorkers: boolean;
  private round: AbortController | undefined;
  private readonly closing = new AbortController();

  constructor(options: WorkloadOptions) {
    const { clock, onWrong } = options;
    this.options = options;
    this.clients = options.clients;
    this.hasWorkers = options.executedFiles.length > 0;
    this.failures = new Failures(onWrong);
    this.keys = new KeyUse(clock, this.failures, onWrong);
    this.calls = new CallUse(clock, this.failures, options.onCallFailed);
    this.locks = new LockUse(this.failures, onWrong);
    this.watches = new WatchUse(PREFIX, onWrong);
    this.actors = new ActorUse(this.failures, onWrong);
    this.jobs = new JobUse(this.failures, onWrong);
    setMaxListeners(0, this.closing.signal);
  }

  get isRunning(): boolean {
    return this.round?.signal.aborted === false;
  }

  async startWatches(): Promise<void> {
    for (const { client, name } of this.clients) this.watches.start(client, name, this.closing.signal);
    await this.options.demand('all clients have read the keys', () => this.watches.areAllCurrent);
  }

  /** Uses the cluster until `stop`. Watches and the waits for jobs continue after that. */
  start(random: Prng): void {
    this.round = new AbortController();
    const { signal } = this.round;
    const repeat = (what: string, pauseMs: number, act: (own: Prng) => Promise<void>): void => {
      const own = random.fork(what);
      const next = (): void => {
        setTimeout(() => {
          if (signal.aborted) return;
          next();
          void act(own);
        }, own.float() * pauseMs);
      };
      next();
    };
    const keyUsers = [...this.clients.map(({ client, name }) => keyUserOf(client, name)), ...this.options.etcdUsers];
    for (const user of keyUsers) repeat(`${user.name} keys`, PAUSE_MS, (own) => this.keys.use(user, own));
    for (const { client, name } of this.clients) {
      repeat(`${name} locks`, PAUSE_MS, (own) => this.locks.use(client, own));
      if (!this.hasWorkers) continue;
      repeat(`${name} calls`, PAUSE_MS, (own) => this.calls.use(client, own));
      repeat(`${name} actors`, ACTOR_PAUSE_MS, (own) => this.actors.use(client, own));
      repeat(`${name} jobs`, JOB_PAUSE_MS, (own) => this.jobs.use(client, own, this.closing.signal));
    }
  }

  stop(): void {
    this.round?.abort();
  }

  close(): void {
    this.stop();
    this.closing.abort();
  }

  /** A history in which nothing succeeds would pass every check, and leave the faults nothing to destroy. */
  async demandSuccesses(): Promise<void> {
    const { keys, calls } = this;
    const { demand } = this.options;
    const operationsMin = keys.succeeded + SUCCESSES_MIN;
    const callsMin = calls.succeeded + SUCCESSES_MIN;
    await demand(`${SUCCESSES_MIN} operations succeed`, () => keys.succeeded >= operationsMin);
    if (this.hasWorkers) await demand(`${SUCCESSES_MIN} calls succeed`, () => calls.succeeded >= callsMin);
  }

  /** Every feature must work, without a restart of any client or worker. */
  async demandService(): Promise<void> {
    const { locks, jobs, actors, watches } = this;
    const { demand } = this.options;
    const [locksBefore, jobsBefore] = [locks.acquired, jobs.succeeded];
    await this.demandSuccesses();
    await demand('all watches of a former history have ended with KV_COMPACTED', () => watches.areAllCurrent);
    await demand('the lock is acquired', () => locks.acquired > locksBefore);
    if (!this.hasWorkers) return;
    await demand('a job succeeds', () => jobs.succeeded > jobsBefore);
    for (const { client, name } of this.clients)
      await demand(`all actors answer ${name}`, () => actors.callAll(client));
  }

  /** Reads what the store contained at a revision of the current history. */
  async copyAt(revision: number, jobIds: ReadonlySet<number>): Promise<StoreCopy> {
    const { operator } = this.options;
    const { values } = await readKeys(operator, PREFIX, revision);
    return { keys: values, lists: await this.actors.readLists(operator, revision), jobIds };
  }

  /** Checks the history that has ended. Call it after its directors have died, and before those of the next one start. */
  async beginHistory(restored: StoreCopy): Promise<void> {
    this.watches.beginHistory();
    this.actors.beginHistory(restored.lists);
    this.jobs.beginHistory(restored.jobIds);
    const wrong = await this.keys.beginHistory(restored.keys);
    if (wrong !== undefined) this.options.onWrong(wrong);
  }

  haveJobsEnded(): Promise<boolean> {
    return this.jobs.haveAllEnded(this.options.operator);
  }

  /** No operation on a key and no call may be in flight. */
  async check(): Promise<void> {
    const { keys, calls, jobs, watches } = this;
    const { operator, executedFiles, demand, onWrong } = this.options;
    await demand('all watches have told the last change', () => watches.hasTold(keys.lastRevision));
    const wrong =
      watches.check() ?? (await keys.check(operator)) ?? calls.check(executedFiles) ?? jobs.check(executedFiles);
    if (wrong !== undefined) onWrong(wrong);
    await demand('every copy that a watch keeps is equal to the store', async () => {
      return watches.areCopiesOf((await readKeys(operator, PREFIX)).values);
    });
  }
}

const SUCCESSES_MIN = 100;
/** The mean time between a client's operations is half of this, so three clients make about 100 per second. */
const PAUSE_MS = 120;
const ACTOR_PAUSE_MS = 500;
const JOB_PAUSE_MS = 1_000;
