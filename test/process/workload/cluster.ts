import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { CLOSE_CODES, type PeerIdentity, silentLogger } from '../../../src/base/index.js';
import { mergeOptions } from '../../../src/config/index.js';
import { ClusterClient, type ClusterClientOptions, ensureNodeCertificate, type Options } from '../../../src/index.js';
import { ClientConnection } from '../../../src/rpc/channel/connection.js';
import { CURRENT } from '../../compat/releases.js';
import { Sandbox, type Started, until } from '../cli/flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS, PATIENT_TIMEOUTS } from '../cli/timeouts.js';
import type { Progress } from './call-side.js';

/** A director and workers in child processes, and clients in this one. Only their timeouts differ from the defaults. */
export class WorkloadCluster {
  /** The latest report of each call's handler, by the call's id. */
  readonly handlers = new Map<string, Progress>();
  /** Connections that were closed for load, and workers that have crashed or were ejected. */
  readonly faults: string[] = [];
  /** In the order in which they were started. */
  readonly workers: Started[] = [];
  /** The director and the workers, by id. */
  readonly nodes = new Map<string, Started>();
  /** The handshakes that the clients in this process have completed. */
  readonly connections = new Map<ClientConnection, Handshake>();
  /** The directory of the certificates. */
  readonly certificates: string;
  private readonly main: string | undefined;
  private readonly clientLog: string[] = [];
  private readonly sandbox: Sandbox;
  private readonly options: Options;
  private readonly stopObserving = observeConnections(this);
  private readonly clients: ClusterClient[] = [];
  private directors = '';
  private clientOptions: Partial<ClusterClientOptions> = {};

  /**
   * @param options for all nodes
   * @param main a script that runs the nodes instead of `flotilla`
   */
  constructor(options: Options, main?: string) {
    this.main = main;
    this.options = options;
    this.sandbox = new Sandbox(mergeOptions(undefined, PATIENT_TIMEOUTS, options));
    this.certificates = join(this.sandbox.dir, 'certs');
  }

  /** A temporary directory, which is removed with the cluster. */
  get dir(): string {
    return this.sandbox.dir;
  }

  /** Starts the director, one worker and the client. */
  async start(clientOptions: Partial<ClusterClientOptions> = {}): Promise<ClusterClient> {
    const { sandbox } = this;
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '2']);
    sandbox.main = this.main ?? sandbox.main;
    const director = sandbox.start(['director', '--id', 'd1', '--in-memory', ...NODE_FLAGS]);
    this.nodes.set('d1', director);
    this.directors = (await director.sees(/ready .*address=(\S+)\s/))[1]!;
    this.clientOptions = clientOptions;
    const client = await this.addClient();
    await this.addWorker();
    return client;
  }

  /** Connects a client, which is closed with the cluster. `overrides` replace the options that `start` was given. */
  async addClient(overrides: Partial<ClusterClientOptions> = {}): Promise<ClusterClient> {
    const log = (fields: object, message: string) => {
      const lines = /\bejected\b/.test(message) ? this.faults : this.clientLog;
      lines.push(`${message} ${JSON.stringify(fields)}`);
    };
    const client = await ClusterClient.connect({
      ...this.connectOptions(),
      tls: await ensureNodeCertificate({ dir: this.certificates, role: 'client', id: CLIENT_ID }),
      logger: { ...silentLogger, warn: log, error: log },
      ...this.clientOptions,
      ...overrides,
    });
    this.clients.push(client);
    return client;
  }

  /** Starts a worker, and waits until the clients list it. */
  async addWorker(): Promise<void> {
    const id = `w${this.workers.length + 1}`;
    const flags = ['--id', id, '--join', this.directors, '--service', HANDLERS, '--drain-timeout', '180000'];
    // The handlers import the compiled modules, so the workers run those too.
    this.sandbox.main = this.main ?? CURRENT.main;
    const worker = this.sandbox.start(['worker', ...flags, ...NODE_FLAGS]);
    this.workers.push(worker);
    this.nodes.set(id, worker);
    createInterface(worker.child.stdout).on('line', (line) => {
      if (!line.startsWith('[')) return;
      for (const [call, progress] of JSON.parse(line)) this.handlers.set(call, progress);
    });
    void worker.ended.then(({ code }) => {
      if (code !== 0) this.faults.push(`${id} has exited with ${code ?? worker.child.signalCode}`);
    });
    await worker.sees(/flotilla: ready/);
    await until(() => this.clients.every((client) => client.workers().some((record) => record.id === id)));
  }

  /** Starts a rotation, as the operator. */
  async rotateGossipKey(): Promise<void> {
    const tls = await ensureNodeCertificate({ dir: this.certificates, role: 'client', id: 'operator' });
    await using operator = await ClusterClient.connect({ ...this.connectOptions(), tls });
    await operator.admin.rotateGossipKeys({ timeoutMs: 60_000 });
  }

  resumeHandler(id: string): void {
    for (const { child } of this.workers) child.stdin.write(`${id}\n`);
  }

  /** The latest warnings and errors of the client and of each node. */
  logs(): string[] {
    const latest = (node: string, lines: string[]) =>
      lines
        .filter(Boolean)
        .slice(-5)
        .map((line) => `${node}: ${line.slice(0, 400)}`);
    const ofNodes = [...this.nodes].flatMap(([id, { stderr }]) => latest(id, stderr.split('\n')));
    return [...latest('client', this.clientLog), ...ofNodes];
  }

  async close(): Promise<void> {
    this.stopObserving();
    await Promise.all(this.clients.map((client) => client.close()));
    // A drain would wait for the stuck calls of a failed run.
    await Promise.all(this.workers.map((worker) => worker.signal('SIGKILL')));
    await this.sandbox.clean();
  }

  private connectOptions(): Omit<ClusterClientOptions, 'tls'> {
    const options = mergeOptions(undefined, PATIENT_CLIENT_TIMEOUTS, this.options);
    return { ...options, directors: this.directors, connectTimeoutMs: 60_000 };
  }
}

export const CLIENT_ID = 'workload';

interface Handshake {
  readonly peer: PeerIdentity;
  readonly resumed: boolean;
}

/**
 * Records the connections of this process's clients, until the returned function is called. One that either side closes for load
 * is a fault. The errors of calls are not enough, because a retry or a cancellation can hide the close.
 */
function observeConnections({ connections, faults }: WorkloadCluster): () => void {
  const { prototype } = ClientConnection;
  const { onOpen, onClosed } = prototype;
  prototype.onOpen = function (connection) {
    const { state, peer, resumed } = connection;
    if (state === 'open' && peer !== undefined) connections.set(this, { peer, resumed });
    onOpen.call(this, connection);
  };
  prototype.onClosed = function (connection, reason) {
    if (reason.code === CLOSE_CODES.EXCESSIVE_LOAD) {
      faults.push(`the connection to ${this.name} was closed for load (${reason.by}): ${reason.message}`);
    }
    onClosed.call(this, connection, reason);
  };
  return () => void Object.assign(prototype, { onOpen, onClosed });
}

const HANDLERS = fileURLToPath(new URL('handlers.js', import.meta.url));
const NODE_FLAGS = ['--listen', '127.0.0.1:0', '--log-level', 'warn', '--exit-with-parent'];
