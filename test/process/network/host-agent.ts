/** Runs on each host of the address matrix. It starts and uses nodes as its parent asks, and reports their warnings. */

import { connectDirectors } from '../../../src/entries/admin.js';
import {
  ClusterClient,
  type ClusterClientOptions,
  Director,
  type DirectorOptions,
  defineService,
  implement,
  type Logger,
  silentLogger,
  unary,
  Worker,
  type WorkerOptions,
} from '../../../src/index.js';

const Echo = defineService('echo', { echo: unary<string, string>() });
const TIMEOUT_MS = 120_000;
const nodes = new Map<string, { close(): Promise<void> }>();

/** The first argument of each is the key of the node that it concerns. */
const commands = {
  async director(key: string, options: DirectorOptions): Promise<void> {
    nodes.set(key, await Director.start({ ...options, logger: loggerOf(key) }));
  },
  async worker(key: string, options: Omit<WorkerOptions, 'services'>): Promise<void> {
    const services = [implement(Echo, { echo: (text) => text })];
    nodes.set(key, await Worker.start({ registerTimeoutMs: 0, ...options, services, logger: loggerOf(key) }));
  },
  async registered(key: string): Promise<void> {
    await (nodes.get(key) as Worker).ready(TIMEOUT_MS);
  },
  async client(key: string, options: ClusterClientOptions): Promise<void> {
    const usual = { connectTimeoutMs: TIMEOUT_MS, timeoutMs: TIMEOUT_MS, warmConnections: false };
    nodes.set(key, await ClusterClient.connect({ ...usual, ...options, logger: loggerOf(key) }));
  },
  /** Makes a small call and a bulk call to the worker with this tag. */
  async call(key: string, cell: string): Promise<void> {
    const { echo } = (nodes.get(key) as ClusterClient).service(Echo);
    const options = { filter: `cell=${cell}`, waitForReady: true };
    for (const priority of ['data', 'bulk'] as const) await echo('x', { ...options, priority });
  },
  async write(key: string): Promise<void> {
    await (nodes.get(key) as ClusterClient).metadata.put('key', 'value', { timeoutMs: TIMEOUT_MS });
  },
  async addDirector(key: string, id: string): Promise<void> {
    await (nodes.get(key) as ClusterClient).admin.addDirector(id);
  },
  /** Returns the addresses of the cluster that do not answer within `timeoutMs`. */
  async silentAddresses(_key: string, options: ClusterClientOptions, timeoutMs: number): Promise<string[]> {
    await using client = await connectDirectors({ ...options, logger: silentLogger });
    const reaches = await client.reach(await client.members({ timeoutMs: TIMEOUT_MS }), timeoutMs);
    return reaches.flatMap(({ problems }) => problems.map(({ address }) => address));
  },
  async close(key: string): Promise<void> {
    await nodes.get(key)?.close();
    nodes.delete(key);
  },
};

export type Commands = typeof commands;
export type AgentMessage =
  | { readonly id: number; readonly result?: unknown; readonly error?: string }
  | { readonly key: string; readonly warning: string };

function loggerOf(key: string): Logger {
  return { ...silentLogger, warn: (fields, message) => send({ key, warning: `${message} ${JSON.stringify(fields)}` }) };
}

function send(message: AgentMessage): void {
  process.send?.(message);
}

process.on('message', ({ id, name, args }: { id: number; name: keyof Commands; args: unknown[] }) => {
  (commands[name] as (...args: unknown[]) => Promise<unknown>)(...args).then(
    (result) => send({ id, result }),
    (error: Error) => send({ id, error: error.message }),
  );
});
process.on('disconnect', () => process.exit());
