import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Prng } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/index.js';
import { isShed } from '../../../src/rpc/index.js';
import { ChaosCluster } from './chaos-cluster.js';
import { isShedWithoutOverload, mayFailEarly, reachableWorker } from './early-failures.js';
import { FAULT_KINDS, type FaultKind, Faults } from './faults.js';
import { Health } from './health.js';
import { CLIENTS } from './network.js';
import type { DirectorState } from './node-process.js';
import { PatientClock } from './patient-clock.js';
import { FaultSchedule } from './schedule.js';
import { type ChaosTransport, transportOptions } from './transports.js';
import { CallUse, type EndedCall, PATIENT_MS } from './use/calls.js';
import { EtcdUser } from './use/etcd-user.js';
import { Failures } from './use/failures.js';
import { KeyUse, type KeyUser, keyUserOf, PREFIX } from './use/keys.js';
import { LockUse } from './use/locks.js';
import { WatchUse } from './use/watches.js';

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
  /** The run continues beyond `minutes` until each of these faults has been applied. Default: all kinds. */
  readonly kinds?: readonly FaultKind[];
  /** The directors' disks report writes as durable when they are not. The run must detect that. */
  readonly hasLyingDisks?: boolean;
  /** Called periodically with the state of the run. */
  readonly onProgress: (line: string) => void;
}

export interface ChaosReport {
  readonly seed: string;
  readonly minutes: number;
  readonly rounds: number;
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  readonly operations: number;
  readonly calls: number;
  /** How often clients acquired the contended lock. */
  readonly locks: number;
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
  /** The first violated guarantee. */
  readonly violation: string | undefined;
  /** Where the logs and the data of a failed run are. */
  readonly dir: string | undefined;
}

/**
 * Runs a cluster of processes. In each round, clients use it while faults are injected. Then all faults end, the
 * cluster must recover promptly, and the clients' histories are checked.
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
  private readonly failures = new Failures((message) => this.fail(message));
  private readonly keys = new KeyUse(this.clock, this.failures, (message) => this.fail(message));
  private readonly calls = new CallUse(this.clock, this.failures, (call) => this.callFailed(call));
  private readonly locks = new LockUse(this.failures, (message) => this.fail(message));
  private readonly watches = new WatchUse((message) => this.fail(message));
  private readonly watching = new AbortController();
  private readonly failing = new AbortController();
  private readonly startedMs = performance.now();
  private cluster: ChaosCluster | undefined;
  private rounds = 0;
  private writeAfterMs = 0;
  private backAfterMs = 0;
  /** Stops the workload. */
  private use = new AbortController();
  private useSinceMs = 0;

  constructor(options: ChaosOptions, dir: string) {
    this.options = options;
    this.dir = dir;
    this.random = new Prng(options.seed);
  }

  async run(): Promise<ChaosReport> {
    const { options, dir, random, health } = this;
    const { directors, workers, seed, minutes, hasLyingDisks, kinds = FAULT_KINDS, transport = 'auto' } = options;
    const onWrong = (message: string): void => this.fail(message);
    const cluster = await ChaosCluster.start({ directors, workers, seed, transport, dir, onWrong });
    this.cluster = cluster;
    const names = Array.from({ length: options.clients }, (_, index) => `c${index + 1}`);
    const clients = await Promise.all(names.map((name, at) => cluster.client(name, transportOptions(transport, at))));
    // A watch could fail before a write shows what a lying disk has lost, and only the first violation is reported.
    const watchers = hasLyingDisks ? [] : clients;
    for (const [index, client] of watchers.entries()) {
      this.watches.start(client, names[index] ?? '', PREFIX, this.watching.signal);
    }
    const etcdUsers = Array.from(
      { length: options.etcdClients },
      (_, index) => new EtcdUser(`e${index + 1}`, cluster.etcdAddresses),
    );
    if (hasLyingDisks) await Promise.all(cluster.directors.map((director) => director.makeDiskLie()));
    const faults = new Faults(cluster, health);
    const schedule = new FaultSchedule(kinds, faults, random.fork('faults'));
    const looking = setInterval(() => this.lookForLostWrites(), LOOK_MS);
    const progress = setInterval(() => options.onProgress(this.progress(faults)), PROGRESS_MS);
    // On a busy machine the start may take longer than a short run.
    const endMs = performance.now() + minutes * 60_000;
    try {
      while (this.violation === undefined && (performance.now() < endMs || !schedule.hasAppliedAll)) {
        this.rounds += 1;
        this.use = new AbortController();
        this.useSinceMs = this.clock.nowMs;
        for (const [index, client] of clients.entries()) {
          const name = names[index] ?? '';
          this.startKeyUse(keyUserOf(client, name));
          if (workers > 0) this.repeat(`${name} calls`, (own) => this.calls.use(client, own));
          this.repeat(`${name} locks`, (own) => this.locks.use(client, own));
        }
        for (const user of etcdUsers) this.startKeyUse(user);
        if (this.rounds === 1) await this.demandSuccesses();
        const stormMs = Math.max(STORM_MS_MIN, endMs - performance.now() - CALM_MS);
        await schedule.storm(this.rounds, stormMs, this.failing.signal);
        await this.recover(faults, clients);
        await this.check(clients[0] as ClusterClient);
        health.clear();
      }
    } finally {
      clearInterval(progress);
      clearInterval(looking);
      this.use.abort();
      this.watching.abort();
      for (const user of etcdUsers) user.close();
    }
    if (!(await cluster.closeClients())) this.fail('a client hangs in close()');
    return this.report(faults, cluster);
  }

  private report(faults: Faults, { network }: ChaosCluster): ChaosReport {
    const { seed, minutes } = this.options;
    return {
      seed,
      minutes,
      rounds: this.rounds,
      faults: Object.fromEntries(faults.counts),
      operations: this.keys.begun,
      calls: this.calls.begun,
      locks: this.locks.acquired,
      failures: Object.fromEntries(this.failures.counts),
      undecided: this.keys.undecided,
      writeAfterMs: Math.round(this.writeAfterMs),
      backAfterMs: Math.round(this.backAfterMs),
      lostMs: Math.round(this.clock.lostMs),
      tcpChunks: network.tcpChunks,
      violation: this.violation,
      dir: this.violation === undefined ? undefined : this.dir,
    };
  }

  async close(): Promise<void> {
    this.clock.stop();
    await this.cluster?.close();
  }

  private fail(message: string): void {
    const seconds = ((performance.now() - this.startedMs) / 1_000).toFixed(1);
    this.violation ??= `after ${seconds} s, in round ${this.rounds}: ${message}`;
    this.failing.abort();
  }

  private startKeyUse(user: KeyUser): void {
    this.repeat(`${user.name} keys`, (own) => this.keys.use(user, own));
  }

  /** Runs an action in a loop until `use` is aborted. */
  private repeat(what: string, act: (random: Prng) => Promise<void>): void {
    const { signal } = this.use;
    const random = this.random.fork(`${what} ${this.rounds}`);
    const next = (): void => {
      setTimeout(() => {
        if (signal.aborted) return;
        next();
        void act(random);
      }, random.float() * PAUSE_MS);
    };
    next();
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
      this.fail(`the idempotent call ${id} (${method}) failed with ${Math.round(leftMs)} ms left: ${why}`);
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
  private lookForLostWrites(): void {
    const sinceMs = Math.max(this.majoritySinceMs(), this.keys.lastWriteMs.flotilla, this.useSinceMs);
    if (this.use.signal.aborted || sinceMs > this.clock.nowMs - WRITE_MS) return;
    this.fail(`the clients and a majority were well and connected, but nothing was written for ${WRITE_MS} ms`);
  }

  /** The time since which a majority of the directors, the clients and these nodes have been healthy and connected. */
  private majoritySinceMs(...others: readonly string[]): number {
    const directors = (this.cluster?.directors ?? []).map(({ id }) => id);
    const times = majorities(directors).map((some) => this.health.wellSinceMs([CLIENTS, ...others, ...some]));
    return Math.min(...times);
  }

  /** Ends all faults. The cluster must recover promptly. */
  private async recover(faults: Faults, clients: readonly ClusterClient[]): Promise<void> {
    const { directors = [], workers = [], nodes = [] } = this.cluster ?? {};
    const healedMs = this.clock.nowMs;
    const healing = faults.heal();
    const { lastWriteMs } = this.keys;
    await this.demand(WRITE_MS, 'a write succeeds', () => lastWriteMs.flotilla > healedMs);
    this.writeAfterMs = Math.max(this.writeAfterMs, lastWriteMs.flotilla - healedMs);
    if (this.options.etcdClients > 0) {
      await this.demand(WRITE_MS, 'a client of etcd writes', () => lastWriteMs.etcd > healedMs);
    }
    await this.demand(BACK_MS, 'all processes serve', () => nodes.every((node) => node.isReady));
    if (this.violation === undefined) await healing;
    await this.demand(BACK_MS, 'all clients know all workers', () =>
      clients.every((client) => client.workers().length === workers.length),
    );
    await this.demand(BACK_MS, 'all directors know all workers', async () => {
      const states = await Promise.all(directors.map((director) => director.ask<DirectorState>({ type: 'state' })));
      return states.every((state) => state?.workers.length === workers.length);
    });
    this.backAfterMs = Math.max(this.backAfterMs, this.clock.nowMs - healedMs);
    if (this.violation === undefined) await Promise.all([pause(CALM_MS), this.demandSuccesses()]);
  }

  /** A history in which nothing succeeds would pass every check, and leave the faults nothing to destroy. */
  private async demandSuccesses(): Promise<void> {
    const { keys, calls } = this;
    const operationsMin = keys.succeeded + SUCCESSES_MIN;
    const callsMin = calls.succeeded + SUCCESSES_MIN;
    await this.demand(BACK_MS, `${SUCCESSES_MIN} operations succeed`, () => keys.succeeded >= operationsMin);
    if (this.options.workers === 0) return;
    await this.demand(BACK_MS, `${SUCCESSES_MIN} calls succeed`, () => calls.succeeded >= callsMin);
  }

  private async check(client: ClusterClient): Promise<void> {
    const { keys, calls, watches } = this;
    this.use.abort();
    await this.demand(
      LAST_MS,
      'every operation and call has ended',
      () => keys.pendingCount + calls.pendingCount === 0,
    );
    if (this.violation !== undefined) return;
    await this.demand(BACK_MS, 'all watches have told the last change', () => watches.hasTold(keys.lastRevision));
    const wrong = watches.check() ?? (await keys.check(client)) ?? calls.check(this.executedFiles());
    if (wrong !== undefined) this.fail(wrong);
    let hashes = new Set<string>();
    await this.demand(BACK_MS, 'all directors have applied the same log', async () => {
      const { directors = [] } = this.cluster ?? {};
      const states = await Promise.all(directors.map((director) => director.ask<DirectorState>({ type: 'state' })));
      hashes = new Set(states.map((state) => state?.hash ?? ''));
      return new Set(states.map((state) => state?.appliedIndex)).size === 1;
    });
    if (hashes.size > 1) this.fail('the directors have different metadata after the same log');
  }

  private executedFiles(): string[] {
    return (this.cluster?.workers ?? []).map(({ id }) => join(this.dir, 'executed', id));
  }

  private async demand(maxMs: number, what: string, isSo: () => boolean | Promise<boolean>): Promise<void> {
    const endMs = this.clock.nowMs + maxMs;
    while (this.violation === undefined && !(await isSo())) {
      if (this.clock.nowMs > endMs) this.fail(`all faults have ended, but not within ${maxMs} ms: ${what}`);
      await pause(LOOK_MS);
    }
  }

  private progress(faults: Faults): string {
    const seconds = Math.round((performance.now() - this.startedMs) / 1_000);
    const { keys, calls } = this;
    const used = `${keys.begun} operations, ${calls.begun} calls, ${this.failures.total} of them failed`;
    return `${seconds} s: round ${this.rounds}, ${faults.total} faults, ${used}`;
  }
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
const SUCCESSES_MIN = 100;
const CALM_MS = 3_000;
const PROGRESS_MS = 10_000;
const LOOK_MS = 50;
/** The mean time between a client's operations is half of this, so three clients make about 100 per second. */
const PAUSE_MS = 120;
/** The time in which everything settles after a fault, on a busy machine. */
const SETTLED_MS = 12_000;
/** Three election timeouts and a handshake, on a busy machine. */
const WRITE_MS = 15_000;
const BACK_MS = 30_000;
/** The longest timeout, plus a margin. */
const LAST_MS = PATIENT_MS + 10_000;
const SHED_SLACK_MS = 1_000;
