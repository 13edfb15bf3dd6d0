import { assembleClient, commonParts } from '../../../src/client/assemble.js';
import { ClusterClient } from '../../../src/client/cluster-client.js';
import { checkOptions } from '../../../src/client/options.js';
import { Machine, NO_TLS } from './machine.js';
import { startCalls } from './use/calls.js';
import { startKeys } from './use/keys.js';
import { startLocks } from './use/locks.js';
import { startOldReads } from './use/old-reads.js';
import { startWatches } from './use/watches.js';

/** A machine with a client that uses everything the cluster offers. */
export class ClientMachine extends Machine {
  client: ClusterClient | undefined;
  /** When the client was ready for use; `Infinity` until then. */
  joinedMs = Number.POSITIVE_INFINITY;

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
      directors: world.someDirectors(this.random),
    });
    const parts = { ...commonParts(checked, runtime), interceptors: [], warmMax: 16, slowStartMs: SLOW_START_MS };
    const client = ClusterClient.assemble(assembleClient(parts));
    this.client = client;
    const isAlive = (): boolean => this.lives === life && this.isUp;
    client.begin(CONNECT_TIMEOUT_MS).then(
      () => {
        if (!isAlive()) return;
        this.joinedMs = world.nowMs;
        const user: User = { machine: this, client, random: this.random.fork(`use ${life}`), isAlive };
        startCalls(user);
        startKeys(user);
        startWatches(user);
        startLocks(user);
        startOldReads(user);
      },
      () => {
        if (!isAlive()) return;
        this.kill();
        process.setTimer(RESTART_MS, () => this.start());
      },
    );
  }

  protected async finish(timeoutMs: number): Promise<void> {
    await this.client?.drain({ timeoutMs });
  }

  protected ended(): void {
    this.client = undefined;
    this.joinedMs = Number.POSITIVE_INFINITY;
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
