import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Prng } from '../../../src/base/index.js';
import { isShed } from '../../../src/rpc/index.js';
import { ChaosCluster, idsOf } from './chaos-cluster.js';
import {
  isExplainedBySuspension,
  isShedWithoutOverload,
  mayFailEarly,
  reachableWorker,
  SHED_SLACK_MS,
} from './early-failures.js';
import { FAULT_KINDS, type FaultKind, Faults } from './faults.js';
import { Health } from './health.js';
import { INCIDENT_KINDS, type IncidentKind, Incidents } from './incidents.js';
import { CLIENTS } from './network.js';
import { PatientClock } from './patient-clock.js';
import { FaultSchedule } from './schedule.js';
import type { ChaosTransport } from './transports.js';
import { type EndedCall, PATIENT_MS } from './use/calls.js';
import { EtcdUser } from './use/etcd-user.js';
import { type NamedClient, Workload } from './use/workload.js';

export interface ChaosOptions {
  readonly seed: string;
  readonly minutes: number;
  readonly directors: number;
  /** With 0, the clients use only the metadata store. */
  readonly workers: number;
  readonly clients: number;
  /** etcd clients that use the same keys. */
  readonly etcdClients: number;
  /** Default: `auto`. */
  readonly transport?: ChaosTransport;
  /** The run continues beyond `minutes` until each of these faults has been applied. */
  readonly kinds: readonly (FaultKind | IncidentKind)[];
  /** The directors' disks report writes as durable when they are not. The run must detect that. */
  readonly hasLyingDisks?: boolean;
  /** Called periodically with the state of the run. */
  readonly onProgress: (line: string) => void;
}

export interface ChaosReport {
  readonly seed: string;
  readonly minutes: number;
  readonly rounds: number;
  readonly faults: Readonly<Partial<Record<FaultKind | IncidentKind, number>>>;
  readonly operations: number;
  readonly calls: number;
  /** How often clients acquired the contended lock. */
  readonly locks: number;
  /** The calls of actors, and the jobs, that succeeded. */
  readonly actorCalls: number;
  readonly jobs: number;
  /** Operations and calls that failed, by code. They may fail during a fault. */
  readonly failures: Readonly<Record<string, number>>;
  /** Keys whose history was too long to be checked completely. */
  readonly undecided: number;
  /** The longest time after the end of all faults until a write succeeded, and until everything had recovered. */
  readonly writeAfterMs: number;
  readonly backAfterMs: number;
  /** Time in which the machine was too busy to run this process. It does not count towards any deadline. */
  readonly lostMs: number;
  /** Chunks of TCP connections between the nodes and clients, and those of them that hit a fault. */
  readonly tcpChunks: { readonly all: number; readonly delayed: number };
  /** Idempotent calls that were shed so early that only the suspension of a worker explains it. */
  readonly shedInSuspension: number;
  /** The first violated guarantee. */
  readonly violation: string | undefined;
  /** Where the logs and the data of a failed run are. */
  readonly dir: string | undefined;
}

/**
 * Runs a cluster of processes. In each round, clients use it during a storm of overlapping faults, or during one incident.
 * Then all faults end, the cluster must recover promptly, and the clients' histories are checked.
 */
export async function runChaos(options: ChaosOptions): Promise<ChaosReport> {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-chaos-'));
  const run = new ChaosRun(options, dir);
  try {
    return await run.run();
  } finally {
    await run.close();
    if (run.violation === undefined) rmSync(dir, { recursive: true, force: true });
  }
}

class ChaosRun {
  violation: string | undefined;
  private readonly options: ChaosOptions;
  private readonly dir: string;
  private readonly random: Prng;
  private readonly clock = new PatientClock();
  private readonly health = new Health(this.clock);
  private readonly failing = new AbortController();
  private readonly startedMs = performance.now();
  private cluster: ChaosCluster | undefined;
  private etcdUsers: readonly EtcdUser[] = [];
  private rounds = 0;
  /** What the current round does, for the report of a violation. */
  private activity = 'the start';
  private shedInSuspension = 0;
  private writeAfterMs = 0;
  private backAfterMs = 0;
  private useSinceMs = 0;

  constructor(options: ChaosOptions, dir: string) {
    this.options = options;
    this.dir = dir;
    this.random = new Prng(options.seed);
  }

  async run(): Promise<ChaosReport> {
    const { options, dir, health } = this;
    const { directors, workers, seed, kinds, transport = 'auto' } = options;
    const fail = (message: string): void => this.fail(message);
    const cluster = await ChaosCluster.prepare({ directors, workers, seed, transport, dir, onWrong: fail });
    this.cluster = cluster;
    await cluster.start(kinds.includes('wipe-first'));
    const workload = await this.openWorkload(cluster);
    const faults = new Faults(cluster, health);
    const scene = { cluster, health, workload, fail, demand: this.demand.bind(this, BACK_MS) };
    const incidents = new Incidents(
      scene,
      INCIDENT_KINDS.filter((kind) => kinds.includes(kind)),
    );
    const parts = { cluster, workload, faults, incidents };
    const looking = setInterval(() => this.lookForLostWrites(workload), LOOK_MS);
    const progress = setInterval(() => options.onProgress(this.progress(parts)), PROGRESS_MS);
    // A violation ends the run immediately, because a repair may then never end.
    const playing = this.play(parts).catch((error: unknown) => this.fail(String(error)));
    await Promise.race([playing, once(this.failing.signal, 'abort')]);
    clearInterval(progress);
    clearInterval(looking);
    const report = this.report(parts);
    workload.close();
    if (!(await cluster.closeClients())) this.fail('a client hangs in close()');
    return { ...report, violation: this.violation, dir: this.violation === undefined ? undefined : dir };
  }

  async close(): Promise<void> {
    this.clock.stop();
    for (const user of this.etcdUsers) user.close();
    await this.cluster?.close();
  }

  private async openWorkload(cluster: ChaosCluster): Promise<Workload> {
    const { clients: clientCount, etcdClients } = this.options;
    const operator = await cluster.client('operator');
    await operator.admin.setAccess('worker:*', ACTOR_PERMISSIONS);
    const clients: NamedClient[] = [];
    for (const name of idsOf('c', clientCount)) clients.push({ name, client: await cluster.client(name) });
    this.etcdUsers = idsOf('e', etcdClients).map((name) => new EtcdUser(name, cluster.etcdAddresses));
    return new Workload({
      clients,
      etcdUsers: this.etcdUsers,
      operator,
      executedFiles: cluster.workers.map(({ plan }) => plan.executedFile),
      clock: this.clock,
      onWrong: (message) => this.fail(message),
      onCallFailed: (call) => this.callFailed(call),
      demand: (what, isSo) => this.demand(BACK_MS, what, isSo),
    });
  }

  /** Alternates between storms and incidents, until the time is over and every kind has occurred. */
  private async play(parts: Parts): Promise<void> {
    const { cluster, workload, faults, incidents } = parts;
    const { kinds, minutes, hasLyingDisks } = this.options;
    const stormKinds = FAULT_KINDS.filter((kind) => kinds.includes(kind));
    const schedule = new FaultSchedule(stormKinds, faults, this.random.fork('faults'));
    // A watch could fail before a write shows what a lying disk has lost, and only the first violation is reported.
    if (hasLyingDisks) await Promise.all(cluster.directors.map((director) => director.makeDiskLie()));
    else await workload.startWatches();
    // On a busy machine the start may take longer than a short run.
    const endMs = performance.now() + minutes * 60_000;
    const hasTime = (): boolean => performance.now() < endMs;
    const hasStorm = (): boolean => !schedule.hasAppliedAll || (hasTime() && stormKinds.length > 0);
    const hasIncident = (): boolean => !incidents.hasAppliedAll || (hasTime() && incidents.canApply);
    while (hasStorm() || hasIncident()) {
      if (hasStorm()) {
        await this.playRound(parts, 'a storm', CALM_MS, () => {
          const stormMs = Math.max(STORM_MS_MIN, endMs - performance.now() - CALM_MS);
          return schedule.storm(this.rounds, stormMs, this.failing.signal);
        });
      }
      if (hasIncident()) {
        const random = this.random.fork(`incident ${this.rounds}`);
        const kind = incidents.draw(random);
        await this.playRound(parts, kind, 0, () => incidents.apply(kind, random));
      }
    }
    // Not after each round, because the jobs of a killed worker wait for the end of their lease.
    await this.demand(JOBS_MS, 'all jobs end', () => workload.haveJobsEnded());
    await workload.check();
  }

  private async playRound(parts: Parts, activity: string, calmMs: number, harm: () => Promise<void>): Promise<void> {
    const { workload } = parts;
    this.rounds += 1;
    this.activity = activity;
    this.useSinceMs = this.clock.nowMs;
    workload.start(this.random.fork(`use ${this.rounds}`));
    if (this.rounds === 1) await workload.demandService();
    await harm();
    await this.recover(parts);
    await Promise.all([pause(calmMs), workload.demandService()]);
    await this.check(parts);
    this.health.clear();
  }

  private report({ cluster, workload, faults, incidents }: Parts): Omit<ChaosReport, 'violation' | 'dir'> {
    const { seed, minutes } = this.options;
    return {
      seed,
      minutes,
      rounds: this.rounds,
      faults: Object.fromEntries([...faults.counts, ...incidents.counts]),
      operations: workload.keys.begun,
      calls: workload.calls.begun,
      locks: workload.locks.acquired,
      actorCalls: workload.actors.succeeded,
      jobs: workload.jobs.succeeded,
      failures: Object.fromEntries(workload.failures.counts),
      undecided: workload.keys.undecided.size,
      writeAfterMs: Math.round(this.writeAfterMs),
      backAfterMs: Math.round(this.backAfterMs),
      lostMs: Math.round(this.clock.lostMs),
      shedInSuspension: this.shedInSuspension,
      tcpChunks: cluster.network.tcpChunks,
    };
  }

  private fail(message: string): void {
    const seconds = ((performance.now() - this.startedMs) / 1_000).toFixed(1);
    const time = new Date().toISOString();
    this.violation ??= `after ${seconds} s, at ${time}, in round ${this.rounds} (${this.activity}): ${message}`;
    this.failing.abort();
  }

  /**
   * An idempotent call must not fail while it has time left. It must not time out either while a worker, the client and
   * a majority are healthy and connected.
   */
  private callFailed(call: EndedCall): void {
    const { id, method, startedMs, timeoutMs, mayBeRepeated, error, leftMs = 0, activeInstances = [] } = call;
    if (error?.reason === 'NO_WORKER') this.lookForReachableWorker(call, error.message);
    if (isShedWithoutOverload(call))
      this.fail(`the call ${id} (${method}) was shed, but no other call was late: ${error?.message}`);
    if (mayBeRepeated !== true || error === undefined) return;
    const why = `${error.reason}: ${error.message}`;
    const { workers = [] } = this.cluster ?? {};
    const drainedInstances = workers.flatMap((node) => node.drainedInstances);
    const endedWorkers = this.endedWorkers(timeoutMs);
    // In an overload, a call that is shed shortly before its deadline is judged like a timeout.
    const isOutOfTime = leftMs <= (isShed(error) ? SHED_SLACK_MS : TIMER_SLACK_MS);
    if (!isOutOfTime && !mayFailEarly({ error, activeInstances, drainedInstances, endedWorkers })) {
      // The error does not name the worker. Such a call must still move to a healthy one, which is checked below.
      const wasSuspended = workers.some(({ suspensions }) =>
        isExplainedBySuspension(call, suspensions, performance.now()),
      );
      if (isShed(error) && wasSuspended) this.shedInSuspension += 1;
      else this.fail(`the idempotent call ${id} (${method}) failed with ${Math.round(leftMs)} ms left: ${why}`);
    }
    if (isOutOfTime && (timeoutMs < PATIENT_MS || this.clock.nowMs - startedMs < timeoutMs * 0.9)) return;
    const worker = workers.find(({ id: one }) => this.majoritySinceMs(one) < startedMs - SETTLED_MS);
    if (worker === undefined) return;
    this.fail(`the idempotent call ${id} (${method}) failed although ${worker.id} was healthy: ${why}`);
  }

  /** No call of any kind may fail with `NO_WORKER` while its client can reach a worker that it knows. */
  private lookForReachableWorker({ id, method, startedMs, knownInstances = [] }: EndedCall, message: string): void {
    const workers = (this.cluster?.workers ?? []).map((node) => ({
      id: node.id,
      instance: node.instances.at(-1),
      wellSinceMs: this.health.wellSinceMs([CLIENTS, node.id]),
    }));
    const worker = reachableWorker(workers, knownInstances, startedMs - SETTLED_MS);
    if (worker === undefined) return;
    this.fail(`the call ${id} (${method}) failed although ${worker.id} was reachable: NO_WORKER: ${message}`);
  }

  /** How many worker processes have ended recently enough for a call with this timeout to have been sent to them. */
  private endedWorkers(timeoutMs: number): number {
    const sinceMs = performance.now() - timeoutMs - SETTLED_MS;
    return (this.cluster?.workers ?? []).flatMap(({ stoppedMs }) => stoppedMs).filter((atMs) => atMs > sinceMs).length;
  }

  /** A majority that is healthy and connected to the clients accepts writes, whatever happens to the others. */
  private lookForLostWrites({ keys, isRunning }: Workload): void {
    const sinceMs = Math.max(this.majoritySinceMs(), keys.lastWriteMs.flotilla, this.useSinceMs);
    if (!isRunning || sinceMs > this.clock.nowMs - WRITE_MS) return;
    this.fail(`the clients and a majority were well and connected, but nothing was written for ${WRITE_MS} ms`);
  }

  /** The time since which a majority of the directors, the clients and these nodes have been healthy and connected. */
  private majoritySinceMs(...others: readonly string[]): number {
    const directors = (this.cluster?.directors ?? []).map(({ id }) => id);
    const times = majorities(directors).map((some) => this.health.wellSinceMs([CLIENTS, ...others, ...some]));
    return Math.min(...times);
  }

  /** Ends all faults. The cluster must recover promptly. */
  private async recover({ cluster, workload, faults }: Parts): Promise<void> {
    const { directors, workers, nodes } = cluster;
    const healedMs = this.clock.nowMs;
    const healing = faults.heal();
    const { lastWriteMs } = workload.keys;
    await this.demand(WRITE_MS, 'a write succeeds', () => lastWriteMs.flotilla > healedMs);
    this.writeAfterMs = Math.max(this.writeAfterMs, lastWriteMs.flotilla - healedMs);
    if (this.options.etcdClients > 0) {
      await this.demand(WRITE_MS, 'a client of etcd writes', () => lastWriteMs.etcd > healedMs);
    }
    await this.demand(BACK_MS, 'all processes serve', () => nodes.every((node) => node.isReady));
    await healing;
    await this.demand(BACK_MS, 'all clients know all workers', () =>
      workload.clients.every(({ client }) => client.workers().length === workers.length),
    );
    await this.demand(BACK_MS, 'all directors know all workers', async () => {
      const states = await Promise.all(directors.map((director) => director.state()));
      return states.every((state) => state?.workers.length === workers.length);
    });
    this.backAfterMs = Math.max(this.backAfterMs, this.clock.nowMs - healedMs);
  }

  private async check({ cluster, workload }: Parts): Promise<void> {
    const { keys, calls } = workload;
    workload.stop();
    await this.demand(
      LAST_MS,
      'every operation and call has ended',
      () => keys.pendingCount + calls.pendingCount === 0,
    );
    await workload.check();
    let hashes = new Set<string>();
    await this.demand(BACK_MS, 'all directors have applied the same log', async () => {
      const states = await Promise.all(cluster.directors.map((director) => director.state()));
      hashes = new Set(states.map((state) => state?.hash ?? ''));
      return new Set(states.map((state) => state?.appliedIndex)).size === 1;
    });
    if (hashes.size > 1) this.fail('the directors have different metadata after the same log');
  }

  /** Waits for a condition. @throws once the run has failed, for this or any other reason */
  private async demand(maxMs: number, what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.clock.nowMs + maxMs;
    while (this.violation === undefined && !(await isSo())) {
      if (this.clock.nowMs > endMs) this.fail(`no fault prevents it, but not within ${maxMs} ms: ${what}`);
      await pause(LOOK_MS);
    }
    this.failing.signal.throwIfAborted();
  }

  private progress({ workload, faults }: Parts): string {
    const seconds = Math.round((performance.now() - this.startedMs) / 1_000);
    const { keys, calls, failures } = workload;
    const used = `${keys.begun} operations, ${calls.begun} calls, ${failures.total} of them failed`;
    return `${seconds} s: round ${this.rounds} (${this.activity}), ${faults.total} faults in storms, ${used}`;
  }
}

interface Parts {
  readonly cluster: ChaosCluster;
  readonly workload: Workload;
  readonly faults: Faults;
  readonly incidents: Incidents;
}

/** All sets of more than half of the directors. */
function majorities(directors: readonly string[]): string[][] {
  const sets = Array.from({ length: 1 << directors.length }, (_, bits) =>
    directors.filter((_director, index) => (bits & (1 << index)) !== 0),
  );
  return sets.filter((set) => set.length > directors.length / 2);
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Deadlines travel in whole milliseconds, and timers are rounded. */
const TIMER_SLACK_MS = 50;
const STORM_MS_MIN = 5_000;
const CALM_MS = 3_000;
const PROGRESS_MS = 10_000;
const LOOK_MS = 50;
/** The time in which everything settles after a fault, on a busy machine. */
const SETTLED_MS = 12_000;
/** Three election timeouts and a handshake, on a busy machine. */
const WRITE_MS = 15_000;
const BACK_MS = 30_000;
/** The longest timeout, plus a margin. */
const LAST_MS = PATIENT_MS + 10_000;
/** A job's lease, the leader's margin, and a new attempt. */
const JOBS_MS = 45_000;
const ACTOR_PERMISSIONS = ['read', 'write', 'watch'].map((verb) => `${verb}:flotilla/actors/list/*`);
