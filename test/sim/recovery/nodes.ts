/** The hosts of the three roles. Their nodes have default options. */
import { formatAddress, RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/cluster-client.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { Director } from '../../../src/director/director.js';
import { openDiskStorage } from '../../../src/director/open-storage.js';
import { checkOptions as checkDirector } from '../../../src/director/options.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import type { ProcessTable } from '../../../src/storage/disk/index.js';
import { SimulatedDisk } from '../../../src/testing/index.js';
import { checkOptions as checkWorker } from '../../../src/worker/options.js';
import { Worker } from '../../../src/worker/worker.js';
import { promptDeflate } from '../../support/prompt-deflate.js';
import { startClientOn } from '../cluster/assemble-nodes.js';
import { metadataOf, NO_TLS } from '../cluster/simulated-cluster.js';
import { Host } from './host.js';

export class DirectorHost extends Host {
  /** Set while it serves its cluster. */
  director: Director | undefined;
  private pid = 0;
  private readonly disk = new SimulatedDisk({
    // The disk outlives the processes, and completes its operations in the current one.
    clock: {
      nowMs: () => this.process.nowMs(),
      wallMs: () => this.process.wallMs(),
      setTimer: (delayMs, fire) => this.process.setTimer(delayMs, fire),
    },
    random: this.context.random.fork(`disk of ${this.id}`),
    latencyMs: () => DISK_MS,
  });

  get isLeading(): boolean {
    return this.director !== undefined && metadataOf(this.director).group.leadership.isLeading;
  }

  /** Runs a director. Rejects if it fails. */
  async run(directors: readonly Host[]): Promise<void> {
    this.pid += 1;
    const runtime = this.openRuntime();
    const peers = directors.map(({ id, address }) => `${id}=${formatAddress(address)}`);
    const checked = checkDirector({ tls: NO_TLS, listen: formatAddress(this.address), peers });
    const lock = { clock: runtime.clock, random: runtime.random, processes: this.processTable() };
    const directory = async (name: string) => this.disk.directory(name);
    const storage = await openDiskStorage({ directory, lock }, runtime, checked.settings.raft.persistence.segmentBytes);
    const dependencies = await directorDependencies(checked, runtime, storage);
    const director = Director.assemble({ ...dependencies, deflate: promptDeflate });
    await director.begin();
    this.director = director;
    throw await director.failed;
  }

  override kill(): void {
    super.kill();
    this.disk.kill();
    this.director = undefined;
  }

  private processTable(): ProcessTable {
    const self = { pid: this.pid, host: this.id, boot: 'boot', started: '', namespace: '' };
    return { self: async () => self, isRunning: async ({ pid }) => pid === this.pid };
  }
}

export class WorkerHost extends Host {
  worker: Worker | undefined;

  async run(directors: readonly Host[]): Promise<void> {
    const services = [implement(Names, { name: () => this.id })];
    const options = { tls: NO_TLS, listen: formatAddress(this.address), join: addressesOf(directors), services };
    this.worker = Worker.assemble(checkWorker(options), this.openRuntime());
  }
}

/** Makes 4 calls and 2 writes per second. */
export class ClientHost extends Host {
  client: ClusterClient | undefined;
  readonly failures: { readonly startedMs: number; readonly cause: string }[] = [];

  /** Rejects if the client cannot connect, or if a request fails with something other than an `RpcError`. */
  async run(directors: readonly Host[]): Promise<void> {
    const { client, ready } = startClientOn(this.openRuntime(), { tls: NO_TLS, directors: addressesOf(directors) });
    await ready;
    this.client = client;
    const options = { timeoutMs: REQUEST_TIMEOUT_MS };
    await Promise.all([
      this.repeat('call', 250, () => client.service(Names).name(null, options)),
      this.repeat('write', 500, () => client.metadata.put('key', 'value', options)),
    ]);
  }

  private repeat(name: string, everyMs: number, request: () => Promise<unknown>): Promise<never> {
    return new Promise((_resolve, reject) => {
      const send = (): void => {
        const startedMs = this.process.nowMs();
        this.process.setTimer(everyMs, send);
        request().catch((error: unknown) => {
          if (error instanceof RpcError) this.failures.push({ startedMs, cause: `a ${name} failed: ${error.reason}` });
          else reject(error);
        });
      };
      send();
    });
  }
}

function addressesOf(hosts: readonly Host[]): string[] {
  return hosts.map(({ address }) => formatAddress(address));
}

const Names = defineService('names', { name: unary<null, string>() });
const REQUEST_TIMEOUT_MS = 2_000;
const DISK_MS = 0.5;
