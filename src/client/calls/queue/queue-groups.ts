import { type CallGroup, CallGroups, type ClusterCallOptions } from '../../../rpc/index.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';

/** The groups of a method's calls in a client. Calls with another priority, or for other workers, wait in a different queue. */
export class QueueGroups extends CallGroups {
  private readonly workersOf: (filter: string | undefined) => readonly RemoteWorker[];
  private readonly lowestHashes = new WeakMap<readonly RemoteWorker[], number>();

  constructor(workersOf: QueueGroups['workersOf']) {
    super();
    this.workersOf = workersOf;
  }

  /** @param pinned the worker that the call's `hashKey` maps to */
  ofCall({ priority, fairnessKey, call }: GroupedCall, pinned: RemoteWorker | undefined): CallGroup {
    const filter = call.options?.filter;
    const workers = pinned === undefined ? this.lowestHash(this.workersOf(filter)) : `#${pinned.record.id}`;
    return this.of(`${priority} ${workers}`, filter ?? '', fairnessKey);
  }

  /** Names a set of workers (MinHash). Filters with the same name compete for slots, and most changes of the set keep it. */
  private lowestHash(workers: readonly RemoteWorker[]): number {
    let lowest = this.lowestHashes.get(workers);
    if (lowest === undefined) {
      lowest = workers.reduce((least, { hash }) => Math.min(least, hash), Number.POSITIVE_INFINITY);
      this.lowestHashes.set(workers, lowest);
    }
    return lowest;
  }
}

interface GroupedCall {
  readonly priority: string;
  readonly fairnessKey: string;
  readonly call: { readonly options: ClusterCallOptions | undefined };
}
