import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Command } from 'commander';
import {
  describeThrown,
  formatAddress,
  isLoopback,
  isRecord,
  parseAddress,
  setLivenessTimer,
  waitAtMost,
} from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import type { GatewayOptions } from '../../http/index.js';
import { bufferAllOutput, listenOn, systemClock } from '../../system/index.js';
import { addLocation } from '../../worker/index.js';
import { withClient } from '../connect-client.js';
import { CommandFailure, EXIT_OK, type Finish, UsageError } from '../failure.js';
import { httpAddress } from '../input/flags.js';
import { addConnect, type ConnectFlags, drainTimeoutFlag } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import { createLogger } from '../serving/logging.js';
import { readyLine } from '../serving/ready-line.js';
import { StopRequest } from '../serving/stop-request.js';

interface GatewayFlags extends ConnectFlags {
  readonly listen: string;
  readonly options?: string;
  readonly jobs?: readonly string[];
  readonly hosts?: readonly string[];
  readonly origins?: readonly string[];
  readonly drainTimeout: number;
}

export function addGateway(program: Command, finish: Finish): void {
  const list = (text: string): string[] => text.split(',');
  const command = program
    .command('gateway')
    .description('Serve the listed methods to browsers and curl over HTTP.')
    .argument('[METHOD...]', "what to expose: SERVICE.METHOD or 'SERVICE.*'")
    .option(
      '--listen <HOST:PORT>',
      'TCP address to listen on; a port alone means 127.0.0.1',
      httpAddress,
      '127.0.0.1:8080',
    )
    .option(
      '--options <FILE>',
      'ES module whose default export is the options of createGateway, or a function from the client to them (default: none)',
    )
    .option('--jobs <METHOD,...>', 'exposed methods that Prefer: respond-async submits as jobs (default: none)', list)
    .option('--hosts <NAME,...>', 'host names to serve besides localhost and IP addresses (default: none)', list)
    .option('--origins <ORIGIN,...>', 'other origins whose pages may call (default: none)', list)
    .addOption(drainTimeoutFlag());
  addConnect(command, 'gateway').action((names: string[], flags: GatewayFlags) => finish(runGateway(names, flags)));
}

async function runGateway(names: readonly string[], flags: GatewayFlags): Promise<number> {
  if (names.length === 0 && flags.options === undefined) {
    throw new UsageError("name what to expose, such as text.count or 'text.*', or give --options FILE");
  }
  const { createGateway, SERVER_OPTIONS, toNodeListener } = await import('../../http/index.js');
  // Other commands default to the operator certificate, which has more permissions than a public server should hold.
  const id = flags.as ?? 'gateway';
  bufferAllOutput();
  const logger = createLogger({ level: flags.logLevel, base: { role: 'gateway', id } });
  return await withClient({ ...flags, as: id }, { logger }, async (client) => {
    const given = await loadOptions(flags.options, client);
    const { hosts = given.hosts, origins = given.origins, jobs = given.jobs } = flags;
    const services = [...names, ...(given.services ?? [])];
    const draining = new AbortController();
    const drainSignal = draining.signal;
    const listener = toNodeListener(
      createGateway(client, { logger, drainSignal, ...given, services, hosts, origins, jobs }),
    );
    const passes = (probe?: string): boolean => !drainSignal.aborted && (probe === '/livez' || !isRejected(client));
    const healthListener = toNodeListener(async ({ url }) => {
      const status = passes(new URL(url).pathname) ? 200 : 503;
      return new Response(null, { status, headers: { connection: 'close' } });
    });
    const server = createServer(SERVER_OPTIONS, (request, response) => {
      // A load balancer must not send further requests on the connections that are still open.
      response.once('close', () => drainSignal.aborted && request.socket.end());
      if (HEALTH_CHECK.test(`${request.method} ${request.url}`)) healthListener(request, response);
      else listener(request, response);
    });
    closeUnusedConnections(server, drainSignal);
    const address = await listenOn(server, parseAddress(flags.listen), `--listen ${flags.listen}`);
    if (!isLoopback(address.host) && given.authenticate === undefined) {
      logger.warn({}, 'anyone who can reach this address can call the listed methods; set authenticate in --options');
    }
    const stop = new StopRequest();
    const ready = { role: 'gateway', id, address: formatAddress(address) };
    if (flags.json) printJson(ready);
    else print(readyLine(ready));
    await stop.requested;
    draining.abort();
    await drain(server, client, flags.drainTimeout);
    return EXIT_OK;
  });
}

/** Calls need no director, so only a rejection of the gateway's own certificate counts: the workers reject it too. */
function isRejected({ registry }: ClusterClient): boolean {
  return OWN_CERTIFICATE_REJECTED.test(registry.lastError?.message ?? '');
}

async function loadOptions(file: string | undefined, client: ClusterClient): Promise<Partial<GatewayOptions>> {
  if (file === undefined) return {};
  try {
    const { default: exported } = await import(pathToFileURL(resolve(file)).href);
    const options: unknown = typeof exported === 'function' ? await exported(client) : exported;
    if (isRecord(options)) return options;
  } catch (error) {
    addLocation(error);
    throw new CommandFailure(`--options ${file} cannot be loaded: ${describeThrown(error)}`);
  }
  throw new CommandFailure(
    `--options ${file} must have a default export that is an object, or a function that returns one`,
  );
}

/** Browsers and load balancers connect in advance, and `server.close` waits for a connection that has never sent a request. */
function closeUnusedConnections(server: Server, drainSignal: AbortSignal): void {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
  });
  const closeUnused = (): void => {
    for (const socket of sockets) if (socket.bytesRead === 0) socket.destroy();
  };
  drainSignal.addEventListener('abort', () => setLivenessTimer(systemClock, FIRST_REQUEST_MS, closeUnused));
}

async function drain(server: Server, client: ClusterClient, timeoutMs: number): Promise<void> {
  const closed = once(server, 'close');
  const endMs = systemClock.nowMs() + timeoutMs;
  server.close();
  // A request that is still arriving has made no call yet, and a slow client reads its response after the call.
  await waitAtMost(systemClock, timeoutMs, closed);
  await client.drain({ timeoutMs: Math.max(0, endMs - systemClock.nowMs()) });
  const timer = setTimeout(() => server.closeAllConnections(), FLUSH_MS);
  await closed;
  clearTimeout(timer);
}

/** Cloud load balancers check `/` by default. */
const HEALTH_CHECK = /^(?:GET|HEAD) \/(?:livez|readyz)?$/;
const OWN_CERTIFICATE_REJECTED = /certificate of (?:client \S+|this node) (?:is on the deny list|(?:has )?expired)/;
/** Time allowed for the request of a client that connected just before the drain. */
const FIRST_REQUEST_MS = 500;
/** Time allowed for sending the last responses after their calls have ended. */
const FLUSH_MS = 1_000;
