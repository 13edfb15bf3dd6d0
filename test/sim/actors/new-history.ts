import { Prng, RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Director } from '../../../src/director/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { ActorCluster } from './actor-cluster.js';
import { checkHistory, type JournalOperation } from './history.js';
import { Journal, journals, LEASE_MS } from './journal.js';

/**
 * Replaces the director while actors are in use, and throws when a guarantee is violated. The seed chooses the new history: that of
 * a backup, an empty one, or an empty one with lower revisions. Since the backup, one worker has left and another has joined.
 * Some workers and clients reach the new director late.
 */
export async function simulateNewHistory(seed: number): Promise<void> {
  await new Run(seed).run();
}

class Run {
  private readonly cluster: ActorCluster;
  private readonly random: Prng;
  private readonly kind: (typeof KINDS)[number];
  private readonly workers = new Map<Worker, ClusterClient>();
  private readonly histories = new Map(KEYS.map((key) => [key, [] as JournalOperation[]]));
  /** The ids that only the former history has. */
  private readonly lost = new Set<number>();
  /** Whether the new director has started. */
  private isReplaced = false;
  /** The id of the former cluster, and when the last of its leases ends. */
  private former: { readonly id: string | undefined; readonly leasesEndAtMs: number } | undefined;
  private lastId = 0;
  private isOver = false;

  constructor(seed: number) {
    this.cluster = new ActorCluster(`new history of actors ${seed}`);
    this.random = new Prng(`use in a new history ${seed}`);
    this.kind = KINDS[seed % KINDS.length] as Run['kind'];
  }

  async run(): Promise<void> {
    const { cluster, random } = this;
    await cluster.begin(1, [this.actors()]);
    const leaving = await this.addWorker('w1');
    for (const id of ['w2', 'w3']) await this.addWorker(id);
    await cluster.pass(500);
    await cluster.run(Promise.all(KEYS.map((key) => this.operate(cluster.operator, key, ++this.lastId))));
    if (this.kind !== 'restored') this.forgetOperations();
    const backup = await cluster.backup(cluster.operator);
    const kept = new Map([...this.histories].map(([key, operations]) => [key, operations.splice(0)]));

    const clients = [cluster.client('c1'), cluster.client('c2')];
    const users = [...clients, ...clients].map((client) => this.use(client));
    await cluster.run(leaving.drain({ timeoutMs: 1_000 }));
    this.workers.delete(leaving);
    await this.addWorker('w4');
    await cluster.pass(500 + random.int(500));

    cluster.crash(cluster.nodes[0] as Director);
    this.former = { id: cluster.operator.clusterId, leasesEndAtMs: cluster.clock.nowMs() + LEASE_MS };
    await cluster.pass(20 + random.int(200));
    this.forgetOperations();
    for (const [key, operations] of kept) this.histories.set(key, operations);
    await this.replaceDirector(backup, [...this.workers.keys(), ...clients]);

    await cluster.pass(RECOVERY_MS);
    this.isOver = true;
    await cluster.run(Promise.all(users));
    await this.check();
  }

  private actors() {
    return journals(() => this.cluster.process(this.cluster.operator));
  }

  private async addWorker(id: string): Promise<Worker> {
    const worker = this.cluster.worker(id, [this.actors()]);
    this.workers.set(worker, await this.cluster.run(worker.client()));
    return worker;
  }

  private async replaceDirector(backup: readonly Uint8Array[], nodes: readonly object[]): Promise<void> {
    const { cluster, random } = this;
    const director = await (this.kind === 'restored' ? cluster.restored(backup) : cluster.founder(1, 1));
    if (this.kind === 'lower') cluster.process(director).jumpWallClock(-DAY_MS);
    for (const node of nodes) {
      if (random.chance(0.4)) cluster.clock.setTimer(random.int(LATE_MS), cluster.isolate(node, [director]));
    }
    this.isReplaced = true;
    await cluster.run(director.begin());
    cluster.operator = cluster.client('operator');
    if (this.kind !== 'restored') await cluster.grant([this.actors()]);
  }

  private forgetOperations(): void {
    for (const operations of this.histories.values()) {
      for (const { input } of operations.splice(0)) if (input !== 0) this.lost.add(input);
    }
  }

  /** A worker that has not reached the new director may answer reads until its lease ends. */
  private get mayReadFormerState(): boolean {
    const { former, cluster, workers } = this;
    if (former === undefined || !this.isReplaced) return true;
    const isLate = [...workers.values()].some(({ clusterId }) => clusterId === former.id);
    return isLate && cluster.clock.nowMs() < former.leasesEndAtMs;
  }

  private async use(client: ClusterClient): Promise<void> {
    const { cluster, random } = this;
    while (!this.isOver) {
      // Some actors are only read, because a rejected save would reveal the new history to them.
      const index = random.int(KEYS.length);
      const id = (index % 2 === 0 || this.former === undefined) && random.chance(0.5) ? ++this.lastId : 0;
      await this.operate(client, KEYS[index] as string, id);
      await cluster.sleep(random.int(80));
    }
  }

  /** Appends `id`, or reads for 0. */
  private async operate(client: ClusterClient, key: string, id: number): Promise<void> {
    const { clock } = this.cluster;
    const invokedAt = clock.nowMs();
    const isChecked = id !== 0 || !this.mayReadFormerState;
    const record = (output: JournalOperation['output']) =>
      this.histories.get(key)?.push({ client: 0, input: id, output, invokedAt, returnedAt: clock.nowMs() });
    const journal = Journal.at(client, key);
    const options = { timeoutMs: 300 };
    try {
      const workMs = this.random.chance(0.2) ? this.random.int(600) : 0;
      const tail = await (id === 0 ? journal.tail(undefined, options) : journal.append({ id, workMs }, options));
      if (isChecked) record(tail);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (id !== 0 && error.maybeExecuted) record(undefined);
    }
  }

  private async check(): Promise<void> {
    const { cluster } = this;
    for (const [key, operations] of this.histories) {
      const journal = Journal.at(cluster.operator, key);
      const final = await cluster.run(journal.all(undefined, { timeoutMs: 1_000 })).catch((error) => {
        throw new Error(`actor ${key} does not answer in the new history: ${error}`);
      });
      const former = final.filter((id) => this.lost.has(id));
      if (former.length > 0) throw new Error(`actor ${key} has kept ${former} from the former history`);
      checkHistory(key, operations, final);
    }
  }
}

const KINDS = ['restored', 'restored', 'empty', 'lower'] as const;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
const LATE_MS = 1.5 * LEASE_MS;
/** Covers a late node and its reconnect backoff. */
const RECOVERY_MS = 10_000;
const DAY_MS = 86_400_000;
