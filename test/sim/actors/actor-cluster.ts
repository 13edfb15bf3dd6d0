import type { ClusterClient } from '../../../src/client/index.js';
import type { Director } from '../../../src/director/index.js';
import type { Implementation } from '../../../src/rpc/index.js';
import { grantToWorkers, requiredPermissions, type Worker } from '../../../src/worker/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

/** A simulated cluster whose workers serve actors. */
export class ActorCluster extends SimulatedCluster {
  nodes: Director[] = [];
  operator!: ClusterClient;

  /** Starts the directors, and gives workers the permissions for `services`. */
  async begin(directors: number, services: readonly Implementation[]): Promise<void> {
    this.nodes = await this.directors(directors);
    this.operator = this.client('operator');
    await this.grant(services);
  }

  async grant(services: readonly Implementation[]): Promise<void> {
    await this.run(grantToWorkers(this.operator.admin, requiredPermissions(services)));
  }

  /** Kills a process as SIGKILL does. */
  crash(node: object): void {
    this.process(node).kill();
    this.kill(node);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.clock.setTimer(ms, resolve));
  }

  async pass(ms: number): Promise<void> {
    await this.run(this.sleep(ms), ms + 1);
  }

  /** Drops the packets between a node and others. Returns a function that stops this. */
  isolate(node: object, others: readonly object[]): () => void {
    const { address } = this.endpoint(node);
    const peers = others.filter((other) => other !== node).map((other) => this.endpoint(other).address);
    for (const peer of peers) this.network.cut(address, peer);
    return () => {
      for (const peer of peers) this.network.heal(address, peer);
    };
  }

  /** The owner of each claimed shard of a type, by the key of the claim. */
  async owners(type: string): Promise<Map<string, string>> {
    const { items } = await this.run(
      this.operator.metadata.range({ prefix: `flotilla/actors/${type}/owners/shards/` }),
    );
    return new Map(items.map((item) => [item.key, item.json<{ worker: Worker['id'] }>().worker]));
  }
}
