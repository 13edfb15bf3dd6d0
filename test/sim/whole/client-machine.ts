import { assembleClient, commonParts } from '../../../src/client/assemble.js';
import { ClusterClient } from '../../../src/client/cluster-client.js';
import { checkOptions } from '../../../src/client/options.js';
import type { WorkerChange } from '../../../src/registry/index.js';
import { Machine, NO_TLS } from './machine.js';
import { startCalls } from './use/calls.js';
import { startKeys } from './use/keys.js';
import { startLargeValues } from './use/large-values.js';
import { holdOwnLock, holdStandbyLock, startLocks } from './use/locks.js';
import { startOldReads } from './use/old-reads.js';
import { startWatches } from './use/watches.js';

/** A machine with a client that uses everything the cluster offers. */
export class ClientMachine extends Machine {
  client: ClusterClient | undefined;
  /** When the client was ready for use; `Infinity` until then. */
  joinedMs = Number.POSITIVE_INFINITY;
  /** The latest process of each worker that the client has learned of, and when. An expired lease does not remove it. */
  readonly known = new Map<string, { readonly instance: string; readonly sinceMs: number }>();

  /** Addresses without a director that the next process is configured with too. */
  deadDirectors: readonly string[] = [];

  get hasJoined(): boolean {
    return this.joinedMs < Number.POSITIVE_INFINITY;
  }

  protected run(): void {
    const life = this.lives;
    const runtime = this.openRuntime();
    const { world, process } = this;
    const checked = checkOptions({
      ...world.options.settings,
      tls: NO_TLS,
      directors: this.directorAddresses(),
    });
    const parts = { ...commonParts(checked, runtime), interceptors: [], warmMax: 16, slowStartMs: SLOW_START_MS };
    const deps = assembleClient(parts);
    deps.table.onChange((change) => this.note(change));
    deps.table.onLapsed((worker) => this.note({ type: 'added', worker }));
    const client = ClusterClient.assemble(deps);
    this.client = client;
    const isAlive = (): boolean => this.lives === life && this.isUp;
    client.begin(CONNECT_TIMEOUT_MS).then(
      () => {
        if (!isAlive()) return;
        this.joinedMs = world.nowMs;
        this.use({ machine: this, client, random: this.random.fork(`use ${life}`), isAlive });
      },
      () => {
        if (!isAlive()) return;
        this.kill();
        process.setTimer(RESTART_MS, () => this.start());
      },
    );
  }

  /** The option `directors` of a new process. */
  protected directorAddresses(): string[] {
    return [...this.deadDirectors, ...this.world.someDirectors(this.random)];
  }

  /** Starts the workloads of a process that has joined the cluster. */
  protected use(user: User): void {
    startCalls(user);
    startKeys(user);
    startWatches(user);
    startLocks(user);
    startOldReads(user);
    if (this.world.options.hasStandby === true) holdStandbyLock(user);
    if (this.world.options.link === undefined) return;
    if (this === this.world.clients[0]) startLargeValues(user);
    else holdOwnLock(user);
  }

  protected async finish(timeoutMs: number): Promise<void> {
    await this.client?.drain({ timeoutMs });
  }

  protected ended(): void {
    this.client = undefined;
    this.joinedMs = Number.POSITIVE_INFINITY;
    this.known.clear();
  }

  private note(change: WorkerChange): void {
    const { id, instance } = change.worker;
    if (change.type === 'removed') {
      if (change.cause !== 'expired') this.known.delete(id);
    } else if (this.known.get(id)?.instance !== instance) this.known.set(id, { instance, sinceMs: this.world.nowMs });
  }
}

/** A workload that uses a client for as long as its process runs. */
export interface User {
  readonly machine: ClientMachine;
  readonly client: ClusterClient;
  readonly random: Machine['random'];
  /** False when the process has ended. */
  isAlive(): boolean;
}

const SLOW_START_MS = 3_000;
const CONNECT_TIMEOUT_MS = 10_000;
const RESTART_MS = 1_000;
