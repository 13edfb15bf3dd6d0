import type { Prng } from '../../../src/base/index.js';
import type { Worker } from '../../../src/worker/index.js';
import type { SuspendableCluster } from './suspendable-cluster.js';

export interface FaultOptions {
  /**
   * - `deploys`: workers only join and drain.
   * - `faults`: also kills, pauses, suspends and network cuts of workers and directors.
   * - `clocks`: as `faults`, but instead of suspends, workers' clocks almost stop.
   */
  readonly kind: 'deploys' | 'faults' | 'clocks';
  /** A fault lasts for up to three leases. */
  readonly leaseMs: number;
  readonly drainTimeoutMs: number;
  /** The clients from which a node may be cut off. */
  clients(): readonly object[];
  /** Starts a worker, and passes it to {@link Faults.add}. */
  addWorker(id: string): void;
}

/** Causes random, overlapping faults in a cluster whose workers own shards. */
export class Faults {
  /** The workers whose processes are alive. */
  readonly workers = new Set<Worker>();
  /** The nodes that have a fault now, or must get none. */
  readonly ill = new Set<object>();
  count = 0;
  private readonly cluster: SuspendableCluster;
  private readonly random: Prng;
  private readonly options: FaultOptions;

  constructor(cluster: SuspendableCluster, random: Prng, options: FaultOptions) {
    this.cluster = cluster;
    this.random = random;
    this.options = options;
  }

  add(worker: Worker): void {
    this.drift(worker);
    this.workers.add(worker);
  }

  /** The clocks of two nodes differ by up to 4 %. */
  drift(node: object): void {
    this.cluster.process(node).setClockRate(0.98 + 0.04 * this.random.float());
  }

  /** Resolves when all faults have ended. The number of workers is then as before. */
  async cause(): Promise<void> {
    const { cluster, random } = this;
    const isDeploy = this.options.kind === 'deploys';
    const faults: Promise<void>[] = [];
    for (let count = 0; count < FAULTS; count += 1) {
      await cluster.sleep(random.int(2_500));
      const isAtDirector = !isDeploy && random.chance(0.2);
      const node = this.choose<object>(isAtDirector ? cluster.nodes : this.workers);
      if (node === undefined) continue;
      const replaces = !isAtDirector && (isDeploy || random.chance(0.35));
      const fault = replaces ? this.replace(node as Worker, count) : this.disturb(node, isAtDirector);
      faults.push(fault.finally(() => this.ill.delete(node)));
    }
    await Promise.all(faults);
  }

  /** Returns one of the nodes that are not ill, if any, and marks it as ill. */
  choose<Node extends object>(nodes: Iterable<Node>): Node | undefined {
    const healthy = [...nodes].filter((each) => !this.ill.has(each));
    const node = healthy[this.random.int(Math.max(1, healthy.length))];
    if (node === undefined) return undefined;
    this.ill.add(node);
    this.count += 1;
    return node;
  }

  /** Drains or kills a worker. */
  async remove(worker: Worker): Promise<void> {
    const { kind, drainTimeoutMs } = this.options;
    if (kind === 'deploys' || this.random.chance(0.3)) {
      const isInTime = await worker.drain({ timeoutMs: drainTimeoutMs });
      if (!isInTime && kind === 'deploys') throw new Error(`${worker.id} has not drained in time`);
    }
    this.workers.delete(worker);
    this.cluster.crash(worker);
  }

  private async replace(worker: Worker, count: number): Promise<void> {
    const { cluster, random, options } = this;
    const startsFirst = random.chance(0.5);
    if (startsFirst) options.addWorker(`new${count}`);
    await cluster.sleep(random.int(200));
    await this.remove(worker);
    if (!startsFirst) options.addWorker(worker.id);
  }

  private async disturb(node: object, isDirector: boolean): Promise<void> {
    const { cluster, random, options } = this;
    const restoreDate = options.kind === 'clocks' && !isDirector ? this.stopClocks(node) : undefined;
    let end = (): void => cluster.resume(node);
    const isSuspended = options.kind === 'faults' && this.count % 3 === 0;
    if (isSuspended) end = await this.suspend(node);
    else if (random.chance(0.4)) cluster.pause(node);
    else {
      const others = random.chance(0.6) ? cluster.nodes : [...cluster.nodes, ...this.workers, ...options.clients()];
      end = cluster.isolate(node, others);
    }
    await cluster.sleep(random.int(3 * options.leaseMs));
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
    const { cluster, random, options } = this;
    const reconnect = cluster.isolate(node, cluster.nodes);
    cluster.suspend(node);
    await cluster.sleep(random.int(3 * options.leaseMs));
    cluster.resume(node);
    return reconnect;
  }
}

const FAULTS = 8;
