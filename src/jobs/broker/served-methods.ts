import type { RegistryStore, WorkerMethod } from '../../registry/index.js';
import type { JobQueue } from './job-queue.js';

/** What the registered workers declare about their methods. */
export class ServedMethods {
  private readonly registry: RegistryStore;
  private revision = -1;
  private byName = new Map<string, WorkerMethod[]>();

  constructor(registry: RegistryStore) {
    this.registry = registry;
  }

  /** Whether a method is an actor's. While it has no worker, its earlier jobs decide. */
  isActor({ method, hasHadSerialJobs }: JobQueue): boolean {
    return this.declarationsOf(method)?.some(({ isActor }) => isActor) ?? hasHadSerialJobs;
  }

  /** Whether all workers of a method declare it `shared`; `undefined` while it has none. */
  isShared(method: string): boolean | undefined {
    return this.declarationsOf(method)?.every(({ shared }) => shared);
  }

  private declarationsOf(method: string): readonly WorkerMethod[] | undefined {
    if (this.revision !== this.registry.revision) {
      const { revision, workers } = this.registry.snapshot();
      this.revision = revision;
      const declarations = workers.flatMap(({ methods }) => methods);
      this.byName = Map.groupBy(declarations, ({ name }) => name);
    }
    return this.byName.get(method);
  }
}
