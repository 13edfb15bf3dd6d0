import { SuspendableProcess } from '../programs/suspendable-process.js';
import { ActorCluster } from './actor-cluster.js';

/** A simulated cluster whose machines can be suspended. */
export class SuspendableCluster extends ActorCluster {
  /** Stops the process of a node, its monotonic clock and its timers, until `resume`. */
  suspend(node: object): void {
    this.pause(node);
    (this.process(node) as SuspendableProcess).suspend();
  }

  protected override newProcess(): SuspendableProcess {
    return new SuspendableProcess({ clock: this.clock });
  }
}
