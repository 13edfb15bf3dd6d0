import { SuspendableProcess } from '../programs/suspendable-process.js';
import { ActorCluster } from './actor-cluster.js';

/** A simulated cluster whose machines can be suspended. */
export class SuspendableCluster extends ActorCluster {
  private readonly resumedAtMs = new Map<object, number>();

  /** Stops the process of a node, its monotonic clock and its timers, until `resume`. */
  suspend(node: object): void {
    this.pause(node);
    (this.process(node) as SuspendableProcess).suspend();
  }

  override resume(node: object): void {
    this.resumedAtMs.set(node, this.clock.nowMs());
    super.resume(node);
  }

  /** How long the process of a node has run since its last pause or suspend. */
  runningMs(node: object): number {
    return this.process(node).isPaused
      ? 0
      : this.clock.nowMs() - (this.resumedAtMs.get(node) ?? Number.NEGATIVE_INFINITY);
  }

  protected override newProcess(): SuspendableProcess {
    return new SuspendableProcess({ clock: this.clock });
  }
}
