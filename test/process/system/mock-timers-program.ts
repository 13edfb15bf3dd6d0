/** Uses a cluster during and after the mock timers of `node:test`. Its argument is a `Scenario` in JSON. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { type AddressInfo, connect } from 'node:net';
import { type MockTimersOptions, mock } from 'node:test';
import { fileURLToPath } from 'node:url';

export interface Scenario {
  /** The URL of the package's root module. */
  readonly api: string;
  readonly loader: 'import' | 'require';
  readonly when: 'before' | 'after';
  /** The timers to mock; all by default. */
  readonly apis?: MockTimersOptions['apis'];
  readonly protocol: 'auto' | 'tcp';
}

const { api, loader, when, apis, protocol }: Scenario = JSON.parse(String(process.argv[2]));
const enable = (): void => mock.timers.enable(apis && { apis });

if (when === 'before') enable();
const { Cluster, defineService, implement, unary }: typeof import('../../../src/index.js') =
  loader === 'import' ? await import(api) : createRequire(import.meta.url)(fileURLToPath(api));
if (when === 'after') enable();

const App = defineService('app', { echo: unary<number, number>(), hang: unary<null, never>() });
const app = implement(App, { echo: (input) => input, hang: () => new Promise<never>(() => {}) });

async function useCluster(): Promise<void> {
  const cluster = await Cluster.local({ workers: 1, services: [app], transport: { protocol } });
  const calls = (await cluster.client()).service(App);
  assert.equal(await calls.echo(1), 1);
  await assert.rejects(calls.hang(null, { timeoutMs: 20 }), { code: 'DEADLINE_EXCEEDED' });
  await cluster.close();
}

/** The package has loaded `node:http`, which keeps the `setInterval` that enforces the timeouts of all its servers. */
async function timeOutHttpRequest(): Promise<void> {
  const timeouts = { requestTimeout: 10, connectionsCheckingInterval: 10 };
  const server = process.getBuiltinModule('node:http').createServer(timeouts).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  socket.write('GET / HTTP/1.1\r\n');
  // If the server has not read the request yet, it resets the connection.
  await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume());
  server.close();
}

await useCluster();
mock.timers.reset();
await useCluster();
await timeOutHttpRequest();
