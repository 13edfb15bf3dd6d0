import { Prng, RpcError } from '../../../src/base/index.js';
import { ABSENCE_MS_MAX } from '../../../src/client/calls/lost-workers.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { usePlainSignals } from '../whole/plain-signals.js';
import { Faults } from './faults.js';
import { checkHistory, type JournalOperation } from './history.js';
import { Database, Journal, journals, LEASE_MS, NextJournal, type Tail } from './journal.js';
import { SuspendableCluster } from './suspendable-cluster.js';

/**
 * Simulates actors for one seed, and throws when a guarantee is violated. The seed also chooses the store and one of:
 *
 * - `deploys`: workers only join and drain, and no call or stream may fail.
 * - `faults`: kills, pauses, suspends and partitions of workers and directors, with clocks that differ by up to 4 %. Every key is
 * linearizable.
 * - `clocks`: as `faults`, and workers' clocks almost stop. Reads may be stale, so only the changes are linearizable.
 *
 * In all of them, some calls fail after a change in place, and new workers have another method and state version.
 */
export async function simulateActors(seed: number): Promise<Readonly<Record<string, number>>> {
  const restore = usePlainSignals();
  try {
    return await new Run(seed).run();
  } finally {
    restore();
  }
}

class Run {
  private readonly cluster: SuspendableCluster;
  private readonly random: Prng;
  private readonly kind: (typeof KINDS)[number];
  private readonly database: Database | undefined;
  private readonly faults: Faults;
  private readonly clients: ClusterClient[] = [];
  private readonly histories = new Map(KEYS.map((key) => [key, [] as JournalOperation[]]));
  private readonly counts = { acknowledged: 0, unknown: 0, rejected: 0, reads: 0, followed: 0 };
  private lastId = 0;
  /** Whether callers use the method that new workers add. */
  private isUpgraded = false;
  private hasCanary = false;
  private isOver = false;

  constructor(seed: number) {
    this.cluster = new SuspendableCluster(`actors ${seed}`);
    this.random = new Prng(`use of actors ${seed}`);
    this.kind = KINDS[seed % KINDS.length] as Run['kind'];
    this.database = seed % 2 === 0 ? new Database(this.cluster.clock, this.random) : undefined;
    this.faults = new Faults(this.cluster, this.random, {
      kind: this.kind,
      leaseMs: LEASE_MS,
      drainTimeoutMs: 5_000,
      clients: () => this.clients.slice(1),
      addWorker: (id) => this.addWorker(id),
    });
  }

  async run(): Promise<Readonly<Record<string, number>>> {
    const { cluster, database, clients } = this;
    await cluster.begin(3, [journals(() => cluster.process(cluster.operator))]);
    for (const id of ['w1', 'w2', 'w3']) this.addWorker(id, 1);
    clients.push(cluster.client('c1'), cluster.client('c2'), cluster.client('c3'));
    await cluster.pass(1_000);
    for (const node of cluster.nodes) this.faults.drift(node);
    if (database !== undefined) database.isFaulty = this.kind !== 'deploys';
    const followed: number[] = [];
    const following = this.follow(followed);
    const users = [...clients, ...clients].map((client, index) => this.use(client, index));
    const faults = this.faults.cause().finally(() => {
      this.isOver = true;
      if (database !== undefined) database.isFaulty = false;
    });
    await cluster.run(Promise.race([Promise.all([faults, ...users]), following]), 120_000);
    // Nodes reconnect, and late saves arrive.
    await cluster.pass(12_000);
    for (const [key, operations] of this.histories) {
      const final = await cluster.run(Journal.at(cluster.operator, key).all());
      checkHistory(key, operations, final);
      if (key !== KEYS[0]) continue;
      // The guard against poison calls holds back a stream that has lost two workers, and then ends it.
      await cluster.clock.runUntil(() => followed.length >= final.length, ABSENCE_MS_MAX + 30_000);
      if (followed.join() !== final.join())
        throw new Error(`a stream of ${key} has ${followed}, but the state is ${final}`);
    }
    return { ...this.counts, followed: followed.length, faults: this.faults.count, fenced: database?.rejected ?? 0 };
  }

  private addWorker(id: string, version = 2): void {
    const process = () => this.cluster.process(worker);
    const director = 1 + this.random.int(3);
    const worker: Worker = this.cluster.worker(
      id,
      [journals(process, this.database?.storeFor(process), version)],
      undefined,
      director,
    );
    this.faults.add(worker);
    if (version === 1 || this.hasCanary) return;
    this.hasCanary = true;
    // Without any new worker, calls that need one are right to fail.
    if (this.kind === 'deploys') this.faults.ill.add(worker);
    this.cluster.clock.setTimer(500, () => {
      this.isUpgraded = true;
    });
  }

  private async use(client: ClusterClient, index: number): Promise<void> {
    const { cluster, random, counts } = this;
    while (!this.isOver) {
      const key = KEYS[random.int(KEYS.length)] as string;
      const id = random.chance(0.5) || this.kind === 'clocks' ? ++this.lastId : 0;
      const options = { timeoutMs: this.kind === 'deploys' ? 10_000 : 200 + random.int(1_500) };
      const invokedAt = cluster.clock.nowMs();
      const record = (output: JournalOperation['output']) =>
        this.histories
          .get(key)
          ?.push({ client: index, input: id, output, invokedAt, returnedAt: cluster.clock.nowMs() });
      try {
        record(await this.operate(NextJournal.at(client, key), id, options));
        counts[id === 0 ? 'reads' : 'acknowledged'] += 1;
      } catch (error) {
        if (this.kind === 'deploys' || !(error instanceof RpcError) || error.reason === 'HANDLER_FAILED') throw error;
        if (id !== 0 && error.maybeExecuted) record(undefined);
        counts[error.maybeExecuted ? 'unknown' : 'rejected'] += 1;
      }
      await cluster.sleep(random.int(150));
    }
  }

  /** Appends `id`, or reads for 0. */
  private async operate(
    journal: ReturnType<typeof NextJournal.at>,
    id: number,
    options: { timeoutMs: number },
  ): Promise<Tail | undefined> {
    const { random } = this;
    const workMs = random.chance(0.1) ? random.int(300) : 0;
    if (id === 0) {
      if (random.chance(0.1)) {
        await journal.spoil(random.int(30), options).catch((error: RpcError) => {
          if (error.code !== 'ABORTED') throw error;
        });
      }
      return await journal[this.isUpgraded && random.chance(0.05) ? 'end' : 'tail'](undefined, options);
    }
    if (random.chance(0.9)) return await journal.append({ id, workMs }, options);
    let result: Tail | undefined;
    for await (const tail of journal.dictate({ id, workMs: random.int(600) }, options)) result = tail;
    return result;
  }

  /** Follows the first key. Only a long outage ends the stream. */
  private async follow(ids: number[]): Promise<never> {
    for (;;) {
      try {
        const journal = Journal.at(this.cluster.operator, KEYS[0] as string);
        for await (const { last } of journal.follow({ after: ids.length })) ids.push(last);
      } catch (error) {
        if (this.kind === 'deploys') throw error;
      }
      await this.cluster.sleep(100);
    }
  }
}

const KINDS = ['deploys', 'faults', 'faults', 'faults', 'clocks'] as const;
const KEYS = ['a', 'b', 'c', 'd', 'e'];
