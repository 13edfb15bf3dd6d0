import type { OwnedPartition } from '../../../src/partitions/index.js';

/** A worker's process, as the checks see it. */
export interface Host {
  readonly id: string;
  readonly isAlive: boolean;
  /** Calls `check` now, or, if the process has been stopped, when it has had time to notice that. */
  whenRunning(check: () => void): void;
}

/** One call of `open`, and what has become of it. */
export interface Ownership {
  /** Its place among the ownerships of its partition, in the order of their `open`. */
  readonly index: number;
  readonly host: Host;
  readonly partition: OwnedPartition;
  phase: 'opening' | 'open' | 'closing' | 'closed';
  /** How many writes `open` has found in the store. */
  readonly loadedCount: number;
}

/** What every reply says about its origin. */
export interface Receipt {
  readonly partition: number;
  readonly index: number;
  /** Whether a later `open` had begun when the handler produced the reply. */
  readonly isSuperseded: boolean;
  /** For a write, how many the store had with it. */
  readonly writeCount: number | undefined;
}

/**
 * Observes the hooks, handlers and replies of all workers, and checks the invariants. It also stands for a store that all workers
 * share. That store ignores fencing tokens, so only the ownership keeps it from losing an acknowledged write.
 */
export class Ownerships {
  /** The first violation of each invariant. They are not thrown, because the product would catch them. */
  readonly violations = new Map<string, string>();
  private readonly byPartition: Ownership[][];
  private readonly writeCounts: number[];
  private readonly isOrderly: boolean;
  private readonly nowMs: () => number;

  /** @param isOrderly whether all moves are orderly, because there are no faults */
  constructor(count: number, isOrderly: boolean, nowMs: () => number) {
    this.byPartition = Array.from({ length: count }, () => []);
    this.writeCounts = new Array<number>(count).fill(0);
    this.isOrderly = isOrderly;
    this.nowMs = nowMs;
  }

  get all(): Ownership[] {
    return this.byPartition.flat();
  }

  beginOpen(host: Host, partition: OwnedPartition): Ownership {
    const history = this.historyOf(partition.number);
    const loadedCount = this.writeCounts[partition.number] as number;
    const ownership: Ownership = { index: history.length, host, partition, phase: 'opening', loadedCount };
    for (const earlier of history) this.checkSuccession(earlier, ownership);
    history.push(ownership);
    return ownership;
  }

  beginClose(ownership: Ownership): void {
    if (ownership.phase !== 'open') this.report('close has run twice', ownership);
    ownership.phase = 'closing';
  }

  /** @param ownership the state that the handler has received */
  beginCall(ownership: Ownership | undefined): void {
    if (ownership === undefined) this.violate('a call has run before open ended', 'it has no state');
    else if (this.isSuperseded(ownership)) this.report('a former owner has accepted a call', ownership);
  }

  /** Called whenever a handler uses its state. */
  use(ownership: Ownership): void {
    if (ownership.phase !== 'open') this.report('a call has run after close began', ownership);
  }

  receipt(ownership: Ownership, isWrite: boolean): Receipt {
    const { number } = ownership.partition;
    if (isWrite) this.writeCounts[number] = (this.writeCounts[number] as number) + 1;
    const writeCount = isWrite ? this.writeCounts[number] : undefined;
    return { partition: number, index: ownership.index, isSuperseded: this.isSuperseded(ownership), writeCount };
  }

  /** Called when a caller has received a reply from the partition `target`. */
  receive(target: number, { partition, index, isSuperseded, writeCount = 0 }: Receipt): void {
    const [origin, next] = this.historyOf(partition).slice(index) as [Ownership, Ownership?];
    if (partition !== target) this.report(`a call to partition ${target} has reached another`, origin);
    if (isSuperseded) this.report('a former owner has replied', origin);
    if (next !== undefined && next.loadedCount < writeCount) this.report('open has missed an acknowledged write', next);
  }

  /** The ownerships that serve calls now. */
  current(): Ownership[] {
    return this.all.filter(
      ({ host, phase, partition }) => host.isAlive && phase === 'open' && !partition.signal.aborted,
    );
  }

  /** Called after the last worker has drained. A killed process cannot close its partitions. */
  checkClosed(wasDrained: (host: Host) => boolean): void {
    const unclosed = this.all.find(({ host, phase }) => phase === 'open' && wasDrained(host));
    if (unclosed !== undefined) this.report('close has not run', unclosed);
  }

  violate(invariant: string, detail: string): void {
    this.violations.getOrInsert(invariant, `${invariant} at ${Math.round(this.nowMs())} ms: ${detail}`);
  }

  private checkSuccession(earlier: Ownership, next: Ownership): void {
    const { signal, fencingToken } = earlier.partition;
    if (next.partition.fencingToken <= fencingToken) this.report('the fencing token has not risen', next);
    if (this.isOrderly && earlier.phase !== 'closed') this.report('open has begun before the last close ended', next);
    if (signal.aborted || !earlier.host.isAlive) return;
    earlier.host.whenRunning(() => {
      if (!signal.aborted) this.report('the signal of a former owner is not aborted', earlier);
    });
  }

  private isSuperseded({ partition, index }: Ownership): boolean {
    return this.historyOf(partition.number).length > index + 1;
  }

  private historyOf(partition: number): Ownership[] {
    return this.byPartition[partition] as Ownership[];
  }

  private report(invariant: string, ownership: Ownership): void {
    this.violate(invariant, describe(ownership));
  }
}

function describe({ host, partition }: Ownership): string {
  return `partition ${partition.number} at ${host.id} with token ${partition.fencingToken}`;
}
