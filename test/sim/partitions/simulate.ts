import { Prng, RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { Faults } from '../actors/faults.js';
import { SuspendableCluster } from '../actors/suspendable-cluster.js';
import { usePlainSignals } from '../whole/plain-signals.js';
import {
  defineLedger,
  HOOK_TIMEOUT_MS,
  LEASE_MS,
  type Ledger,
  type LedgerHost,
  type LedgerWorld,
  ledgers,
  receiveAll,
} from './ledger.js';
import { type Host, Ownerships } from './ownerships.js';

/**
 * Simulates partitions for one seed, and throws when a guarantee is violated. The seed also chooses the number of partitions, and:
 *
 * - `deploys`: workers only join and drain, and hooks are only slow. No call may fail.
 * - `faults`: also those of {@link Faults}, an outage of all directors, and hooks that throw, hang or end too late.
 * - `restore`: as `faults`, but the directors are lost for good, and a new one starts from an earlier backup.
 */
export async function simulatePartitions(seed: number): Promise<Readonly<Record<string, number>>> {
  const restore = usePlainSignals();
  try {
    return await new Run(seed).run();
  } finally {
    restore();
  }
}

class Run implements LedgerWorld {
  readonly ledger: Ledger;
  readonly ownerships: Ownerships;
  readonly random: Prng;
  hookFaultRate = 0;
  private readonly cluster: SuspendableCluster;
  private readonly kind: (typeof KINDS)[number];
  private readonly faults: Faults;
  private readonly clients: ClusterClient[] = [];
  private readonly counts = { answered: 0, failed: 0, followed: 0 };
  private isOver = false;

  constructor(seed: number) {
    this.cluster = new SuspendableCluster(`partitions ${seed}`);
    this.random = new Prng(`use of partitions ${seed}`);
    this.kind = KINDS[seed % KINDS.length] as Run['kind'];
    this.ledger = defineLedger(1 + this.random.int(16));
    this.ownerships = new Ownerships(this.ledger.count, this.kind === 'deploys', () => this.cluster.clock.nowMs());
    this.faults = new Faults(this.cluster, this.random, {
      kind: this.kind === 'deploys' ? 'deploys' : 'faults',
      leaseMs: LEASE_MS,
      drainTimeoutMs: DRAIN_TIMEOUT_MS,
      clients: () => this.clients.slice(1),
      addWorker: (id) => this.addWorker(id),
    });
  }

  async run(): Promise<Readonly<Record<string, number>>> {
    const { ownerships } = this;
    try {
      await this.start();
      await this.useUnderFaults();
      await this.checkRecovery();
      await this.checkShutdown();
    } catch (error) {
      // The error may be the consequence of a violation.
      if (ownerships.violations.size === 0) throw error;
      ownerships.violate('the run has ended', String(error));
    }
    if (ownerships.violations.size > 0) throw new Error([...ownerships.violations.values()].join('\n'));
    return { ...this.counts, opens: ownerships.all.length, faults: this.faults.count };
  }

  private async start(): Promise<void> {
    const { cluster } = this;
    await cluster.begin(3, [
      ledgers(
        this,
        this.hostOf('operator', () => cluster.operator),
      ),
    ]);
    for (const id of ['w1', 'w2', 'w3']) this.addWorker(id);
    this.clients.push(cluster.client('c1'), cluster.client('c2'));
    await cluster.pass(1_000);
    for (const node of cluster.nodes) this.faults.drift(node);
  }

  private async useUnderFaults(): Promise<void> {
    const { cluster, clients, kind, random } = this;
    const backup = kind === 'restore' ? await cluster.backup(cluster.operator) : undefined;
    if (kind !== 'deploys') this.hookFaultRate = random.chance(0.25) ? 0.4 : 0.08;
    const users = [...clients, ...clients, ...clients].map((client) => this.use(client));
    void this.follow();
    await cluster.run(Promise.all([this.faults.cause(), this.scale(), kind === 'faults' && this.interruptDirectors()]));
    if (backup !== undefined) await this.restore(backup);
    this.hookFaultRate = 0;
    this.isOver = true;
    await cluster.run(Promise.all(users));
  }

  private addWorker(id: string): void {
    // Only d1 exists after a restore.
    const director = this.kind === 'restore' ? 1 : 1 + this.random.int(3);
    const worker: Worker = this.cluster.worker(
      id,
      [
        ledgers(
          this,
          this.hostOf(id, () => worker),
        ),
      ],
      undefined,
      director,
    );
    this.faults.add(worker);
  }

  private hostOf(id: string, node: () => object): LedgerHost {
    const { cluster, faults } = this;
    const sleep = (ms: number) => new Promise<void>((resolve) => void cluster.process(node()).setTimer(ms, resolve));
    return {
      id,
      get isAlive() {
        return faults.workers.has(node() as Worker);
      },
      sleep,
      whenRunning(check) {
        if (cluster.runningMs(node()) > NOTICE_MS) check();
        else
          void sleep(0)
            .then(() => sleep(NOTICE_MS))
            .then(check);
      },
    };
  }

  /** Adds and removes workers, while {@link Faults} replaces others. */
  private async scale(): Promise<void> {
    const { cluster, random, faults } = this;
    for (let step = 0; step < 3; step += 1) {
      await cluster.sleep(random.int(4_000));
      const staying = [...faults.workers].filter((worker) => !faults.ill.has(worker));
      if (staying.length < 2 || random.chance(0.5)) this.addWorker(`added${step}`);
      else await faults.remove(faults.choose(staying) as Worker);
    }
  }

  private async interruptDirectors(): Promise<void> {
    const { cluster, random } = this;
    await cluster.sleep(random.int(15_000));
    const heals = cluster.nodes.map((node) => cluster.isolate(node, cluster.nodes));
    await cluster.sleep(random.int(3 * LEASE_MS));
    for (const heal of heals) heal();
  }

  /** The new director knows nothing of the leases since the backup, so it starts only after they have ended. */
  private async restore(backup: readonly Uint8Array[]): Promise<void> {
    const { cluster, random, faults } = this;
    for (const node of cluster.nodes) cluster.crash(node);
    await cluster.pass(1.05 * LEASE_MS);
    const director = await cluster.restored(backup);
    for (const node of [...faults.workers, ...this.clients]) {
      if (random.chance(0.4)) cluster.clock.setTimer(random.int(2 * LEASE_MS), cluster.isolate(node, [director]));
    }
    await cluster.run(director.begin());
    await cluster.pass(3 * LEASE_MS);
  }

  private async use(client: ClusterClient): Promise<void> {
    const { cluster, random, counts } = this;
    while (!this.isOver) {
      try {
        await this.call(client, { timeoutMs: this.kind === 'deploys' ? 15_000 : 200 + random.int(6_000) });
        counts.answered += 1;
      } catch (error) {
        this.onFailure(error);
      }
      await cluster.sleep(random.int(200));
    }
  }

  private async call(client: ClusterClient, options: { readonly timeoutMs: number }): Promise<void> {
    const { random, ledger, ownerships } = this;
    const partition = random.int(ledger.count);
    const target = ledger.at(client, { partition });
    // A few calls outlast `moveWaitMs`.
    const workMs = (): number => (random.chance(0.5) ? 0 : random.int(random.chance(0.05) ? 1_500 : 300));
    const durations = Array.from({ length: 1 + random.int(3) }, () => random.int(200));
    const path = Array.from({ length: random.int(3) }, () => random.int(ledger.count));
    const receive = ownerships.receive.bind(ownerships, partition);
    switch (CALLS[random.int(CALLS.length)] as (typeof CALLS)[number]) {
      case 'write':
        return receive(await target.write(workMs(), options));
      case 'scatter':
        return receiveAll(ownerships, await ledger.all(client).read(random.int(50), options));
      case 'relay':
        return receive(await target.relay({ path, workMs: random.int(100) }, options));
      case 'upload':
        return receive(await target.upload(durations.values(), options));
      case 'dictate':
        for await (const receipt of target.dictate(durations, options)) receive(receipt);
        return;
      case 'converse':
        for await (const receipt of target.converse(durations.values(), options)) receive(receipt);
    }
  }

  /** Reads a stream that resumes at each new owner of partition 0. */
  private async follow(): Promise<void> {
    const { cluster, ledger, ownerships, counts } = this;
    while (!this.isOver) {
      try {
        for await (const receipt of ledger.at(cluster.operator, { partition: 0 }).count(counts.followed)) {
          ownerships.receive(0, receipt);
          if (receipt.number !== counts.followed) ownerships.violate('a stream has a gap', `at ${counts.followed}`);
          counts.followed += 1;
          if (this.isOver) return;
        }
      } catch (error) {
        this.onFailure(error);
      }
      await cluster.sleep(100);
    }
  }

  private onFailure(error: unknown): void {
    this.counts.failed += 1;
    if (!(error instanceof RpcError)) this.ownerships.violate('a call has thrown no RpcError', String(error));
    else if (this.kind === 'deploys') this.ownerships.violate('a call has failed in a deploy', String(error));
  }

  private async checkRecovery(): Promise<void> {
    const { cluster, ledger, ownerships } = this;
    const endMs = cluster.clock.nowMs() + RECOVERY_MS;
    for (;;) {
      const current = ownerships.current();
      const counts = [...this.faults.workers].map(({ id }) => current.filter(({ host }) => host.id === id).length);
      if (current.length === ledger.count && Math.max(...counts) - Math.min(...counts) <= 1) break;
      if (cluster.clock.nowMs() > endMs) throw new Error(`${ledger.count} partitions have not settled: ${counts}`);
      await cluster.pass(250);
    }
    for (const client of this.clients) {
      receiveAll(ownerships, await cluster.run(ledger.all(client).read(0, { timeoutMs: 15_000 })));
    }
  }

  private async checkShutdown(): Promise<void> {
    const { cluster, faults, ownerships } = this;
    await cluster.run(Promise.all([...faults.workers].map((worker) => worker.drain({ timeoutMs: DRAIN_TIMEOUT_MS }))));
    // An `open` that ends after its timeout is closed then.
    if (this.kind !== 'deploys') await cluster.pass(2 * HOOK_TIMEOUT_MS);
    ownerships.checkClosed(({ isAlive }: Host) => isAlive || this.kind === 'deploys');
  }
}

const KINDS = ['deploys', 'faults', 'faults', 'restore'] as const;
const CALLS = ['write', 'write', 'write', 'write', 'scatter', 'relay', 'upload', 'dictate', 'converse'] as const;
const DRAIN_TIMEOUT_MS = 10_000;
/** How long a process needs to notice that its machine was suspended. */
const NOTICE_MS = 1_000;
/** Covers the longest backoff of a worker whose `open` has hung. */
const RECOVERY_MS = 120_000;
