import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterClient, ensureNodeCertificate } from 'flotilla-rpc';
import { freePorts } from './free-ports.js';
import { type NodeCommand, NodeProcess } from './node-process.js';
import { until } from './until.js';

export interface DemoClusterOptions {
  /** The compiled `flotilla` command. */
  readonly cli: string;
  readonly certs: string;
  /** The module that the workers serve. */
  readonly serviceFile: string;
  readonly directors: number;
  readonly workers: number;
}

/** The directors and workers of the demo, and a client in this process. */
export class DemoCluster {
  readonly client: ClusterClient;
  private readonly options: DemoClusterOptions;
  private readonly onEnd: (error: unknown) => void;
  private readonly directors: NodeProcess[];
  private readonly commands: ReadonlyMap<string, NodeCommand>;
  private readonly workers: NodeProcess[];

  private constructor(
    options: DemoClusterOptions,
    onEnd: (error: unknown) => void,
    commands: ReadonlyMap<string, NodeCommand>,
    directors: NodeProcess[],
    workers: NodeProcess[],
    client: ClusterClient,
  ) {
    this.options = options;
    this.onEnd = onEnd;
    this.commands = commands;
    this.directors = directors;
    this.workers = workers;
    this.client = client;
    for (const node of [...directors, ...workers]) node.unexpectedEnd().catch(onEnd);
  }

  /**
   * Starts all nodes on free ports. Resolves when the client is connected to every worker.
   *
   * @param onEnd called with an error when a process exits unexpectedly
   */
  static async start(options: DemoClusterOptions, onEnd: (error: unknown) => void): Promise<DemoCluster> {
    const { cli, certs } = options;
    const directorCommands = await commandsOfDirectors(options);
    const directors = await Promise.all(directorCommands.map((command) => NodeProcess.start(cli, command)));
    const seed = addressOf(directors[0]);
    const ids = Array.from({ length: options.workers }, (_, index) => `w${index + 1}`);
    const ports = await freePorts(ids.length);
    const commands = ids.map((id, index) => workerCommand(options, seed, id, `127.0.0.1:${ports[index]}`));
    const workers = await Promise.all(commands.map((command) => NodeProcess.start(cli, command)));
    // The demo pauses jobs, which an ordinary client may not do.
    const tls = await ensureNodeCertificate({ dir: certs, role: 'client', id: 'operator' });
    const client = await ClusterClient.connect({ directors: seed, tls, connectTimeoutMs: TIMEOUT_MS });
    const cluster = new DemoCluster(options, onEnd, byId(directorCommands), directors, workers, client);
    await until('the client has a connection to every worker', () => cluster.connected() === ids.length);
    return cluster;
  }

  get nodes(): readonly NodeProcess[] {
    return [...this.directors, ...this.workers];
  }

  get workerIds(): readonly string[] {
    return this.workers.map((worker) => worker.id);
  }

  /** The protocol of the client's connections. */
  get protocol(): 'QUIC' | 'TCP' {
    const metric = this.client.metrics().find(({ name }) => name === 'tcp_connections');
    return metric?.samples.some(({ value }) => value > 0) === true ? 'TCP' : 'QUIC';
  }

  /** The id of the leader. */
  async leader(): Promise<string> {
    const { groups } = await this.client.status({ timeoutMs: TIMEOUT_MS });
    const leader = groups[0]?.leader;
    if (leader === undefined) throw new Error('no director leads');
    return leader;
  }

  director(id: string): NodeProcess {
    return find(this.directors, id);
  }

  /** Restarts a director that has ended, with the same data directory. */
  async restartDirector(id: string): Promise<NodeProcess> {
    const director = await NodeProcess.start(this.options.cli, this.commands.get(id) as NodeCommand);
    director.unexpectedEnd().catch(this.onEnd);
    this.directors[this.directors.findIndex((candidate) => candidate.id === id)] = director;
    return director;
  }

  worker(id: string): NodeProcess {
    return find(this.workers, id);
  }

  /** Restarts a worker that has ended, with the same id and address. */
  async restart(id: string): Promise<NodeProcess> {
    const { address } = this.worker(id);
    const command = workerCommand(this.options, addressOf(this.directors[0]), id, address);
    const worker = await NodeProcess.start(this.options.cli, command);
    worker.unexpectedEnd().catch(this.onEnd);
    this.workers[this.workers.findIndex((candidate) => candidate.id === id)] = worker;
    return worker;
  }

  /** Kills all nodes with SIGKILL. */
  async killAll(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.end('SIGKILL')));
  }

  /** Restarts all nodes after {@link killAll}. */
  async restartAll(): Promise<void> {
    await Promise.all(this.directors.map(({ id }) => this.restartDirector(id)));
    await Promise.all(this.workerIds.map((id) => this.restart(id)));
  }

  /** Converts counts by process id to counts by worker id. */
  byWorker(byPid: ReadonlyMap<number, number>): Map<string, number> {
    return new Map(this.workers.map(({ id, pid }) => [id, byPid.get(pid) ?? 0]));
  }

  /** Drains every node. Resolves to the exit code or signal of each. */
  async stop(): Promise<Map<string, string>> {
    await this.client.close();
    const exits = new Map<string, string>();
    await Promise.all(this.workers.map(async (worker) => exits.set(worker.id, await worker.drain())));
    await Promise.all(this.directors.map(async (director) => exits.set(director.id, await director.drain())));
    return exits;
  }

  private connected(): number {
    return this.client.stats().workers.filter((worker) => worker.connection === 'ready').length;
  }
}

function workerCommand(options: DemoClusterOptions, director: string, id: string, listen: string) {
  const { certs, serviceFile } = options;
  return {
    id,
    args: ['worker', '--id', id, '--listen', listen, '--join', director, '--certs', certs, '--service', serviceFile],
  };
}

/** The commands that start the directors. Each director gets the addresses of all, and its own data directory. */
async function commandsOfDirectors({ certs, directors }: DemoClusterOptions): Promise<NodeCommand[]> {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-demo-'));
  dataDirectories.add(data);
  const ports = await freePorts(directors);
  const peers = ports.map((port, index) => `d${index + 1}=127.0.0.1:${port}`).join(',');
  return ports.map((port, index) => {
    const id = `d${index + 1}`;
    const listen = `127.0.0.1:${port}`;
    const where = ['--listen', listen, '--peers', peers, '--data', join(data, id), '--certs', certs];
    return { id, args: ['director', '--id', id, ...where] };
  });
}

/** Removes the data of the directors. Call it after they have ended. */
export function removeDemoData(): void {
  for (const directory of dataDirectories) rmSync(directory, { recursive: true, force: true });
  dataDirectories.clear();
}

function find(nodes: readonly NodeProcess[], id: string): NodeProcess {
  const node = nodes.find((candidate) => candidate.id === id);
  if (node === undefined) throw new Error(`the demo has no node ${id}`);
  return node;
}

function addressOf(node: NodeProcess | undefined): string {
  if (node === undefined) throw new Error('the demo needs a director');
  return node.address;
}

function byId(commands: readonly NodeCommand[]): ReadonlyMap<string, NodeCommand> {
  return new Map(commands.map((command) => [command.id, command]));
}

const dataDirectories = new Set<string>();
/** Processes may get little CPU time on a busy machine. */
const TIMEOUT_MS = 60_000;
