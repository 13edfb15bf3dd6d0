import { Prng, RpcError } from '../../../src/base/index.js';
import { ABSENCE_MS_MAX } from '../../../src/client/calls/lost-workers.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { usePlainSignals } from '../whole/plain-signals.js';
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
  private readonly workers = new Set<Worker>();
  private readonly clients: ClusterClient[] = [];
  private readonly histories = new Map(KEYS.map((key) => [key, [] as JournalOperation[]]));
  /** The nodes that have a fault now. */
  private readonly ill = new Set<object>();
  private readonly counts = { acknowledged: 0, unknown: 0, rejected: 0, reads: 0, followed: 0, faults: 0 };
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
  }

  async run(): Promise<Readonly<Record<string, number>>> {
    const { cluster, database, clients } = this;
    await cluster.begin(3, [journals(() => cluster.process(cluster.operator))]);
    for (const id of ['w1', 'w2', 'w3']) this.addWorker(id, 1);
    clients.push(cluster.client('c1'), cluster.client('c2'), cluster.client('c3'));
    await cluster.pass(1_000);
    for (const node of cluster.nodes) this.drift(node);
    if (database !== undefined) database.isFaulty = this.kind !== 'deploys';
    const followed: number[] = [];
    const following = this.follow(followed);
    const users = [...clients, ...clients].map((client, index) => this.use(client, index));
    const faults = this.causeFaults().finally(() => {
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
    return { ...this.counts, followed: followed.length, fenced: database?.rejected ?? 0 };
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
    this.drift(worker);
    this.workers.add(worker);
    if (version === 1 || this.hasCanary) return;
    this.hasCanary = true;
    // Without any new worker, calls that need one are right to fail.
    if (this.kind === 'deploys') this.ill.add(worker);
    this.cluster.clock.setTimer(500, () => {
      this.isUpgraded = true;
    });
  }

  private drift(node: object): void {
    this.cluster.process(node).setClockRate(0.98 + 0.04 * this.random.float());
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

  private async causeFaults(): Promise<void> {
    const { cluster, random } = this;
    const faults: Promise<void>[] = [];
    for (let count = 0; count < FAULTS; count += 1) {
      await cluster.sleep(random.int(2_500));
      const isAtDirector = this.kind !== 'deploys' && random.chance(0.2);
      const nodes = [...(isAtDirector ? cluster.nodes : this.workers)].filter((each) => !this.ill.has(each));
      const node = nodes[random.int(Math.max(1, nodes.length))];
      if (node === undefined) continue;
      this.ill.add(node);
      this.counts.faults += 1;
      const replaces = !isAtDirector && (this.kind === 'deploys' || random.chance(0.35));
      const fault = replaces ? this.replace(node as Worker, count) : this.disturb(node, isAtDirector);
      faults.push(fault.finally(() => this.ill.delete(node)));
    }
    await Promise.all(faults);
  }

  private async replace(worker: Worker, count: number): Promise<void> {
    const { cluster, random } = this;
    const startsFirst = random.chance(0.5);
    if (startsFirst) this.addWorker(`new${count}`);
    await cluster.sleep(random.int(200));
    if (this.kind === 'deploys' || random.chance(0.3)) {
      const isInTime = await worker.drain({ timeoutMs: 5_000 });
      if (!isInTime && this.kind === 'deploys') throw new Error(`${worker.id} has not drained in time`);
    }
    cluster.crash(worker);
    this.workers.delete(worker);
    if (!startsFirst) this.addWorker(worker.id);
  }

  private async disturb(node: object, isDirector: boolean): Promise<void> {
    const { cluster, random } = this;
    const restoreDate = this.kind === 'clocks' && !isDirector ? this.stopClocks(node) : undefined;
    let end = (): void => cluster.resume(node);
    const isSuspended = this.kind === 'faults' && this.counts.faults % 3 === 0;
    if (isSuspended) end = await this.suspend(node);
    else if (random.chance(0.4)) cluster.pause(node);
    else {
      const others = random.chance(0.6) ? cluster.nodes : [...cluster.nodes, ...this.workers, ...this.clients.slice(1)];
      end = cluster.isolate(node, others);
    }
    await cluster.sleep(random.int(3 * LEASE_MS));
    end();
    restoreDate?.();
    this.drift(node);
  }

  /** Returns a function that sets the wall clock right again. While it runs, it reveals a slow monotonic clock. */
  private stopClocks(node: object): () => void {
    const process = this.cluster.process(node);
    const wallMs = process.wallMs();
    process.setClockRate(0.01);
    process.wallMs = () => wallMs;
    return () => Reflect.deleteProperty(process, 'wallMs');
  }

  /** Resolves when the node has woken up. It reaches no director until the returned function is called. */
  private async suspend(node: object): Promise<() => void> {
    const { cluster, random } = this;
    const reconnect = cluster.isolate(node, cluster.nodes);
    cluster.suspend(node);
    await cluster.sleep(random.int(3 * LEASE_MS));
    cluster.resume(node);
    return reconnect;
  }
}

const KINDS = ['deploys', 'faults', 'faults', 'faults', 'clocks'] as const;
const KEYS = ['a', 'b', 'c', 'd', 'e'];
const FAULTS = 8;
