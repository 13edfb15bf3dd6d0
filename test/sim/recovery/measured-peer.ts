/** A process with a real endpoint, which does what `measure-prices.ts` asks for and replies with its resource usage. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CLOSE_CODES, silentLogger } from '../../../src/base/index.js';
import { parseOptions, schedulerSettings } from '../../../src/config/index.js';
import { createEndpoint, RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { systemClock, systemRandom } from '../../../src/system/index.js';
import { SILENT_CONNECTION_HANDLER } from '../../../src/transport/connection.js';
import { probeTcp } from '../../../src/transport/fallback/tcp-probe.js';
import { type TlsOptions, TrafficClassScheduler } from '../../../src/transport/index.js';

export interface PeerOptions {
  readonly protocol: 'quic' | 'tcp';
  readonly tls: TlsOptions;
}

export interface PeerRequest extends Settings {
  readonly action: keyof typeof ACTIONS;
  readonly count: number;
}

interface Settings {
  /** The time between operations. */
  readonly gapMs: number;
  /** The port of the other process. */
  readonly port: number;
}

export interface PeerReply {
  readonly port: number;
  /** Of all threads, since the process started. */
  readonly cpuMs: number;
}

const HOST = '127.0.0.1';
const Echo = defineService('echo', { echo: unary<string, string>() });

const { protocol, tls }: PeerOptions = JSON.parse(process.argv[2] ?? '');
const system = { clock: systemClock, random: systemRandom, logger: silentLogger };
const sessions = new Map<string, Uint8Array>();
const scheduling = schedulerSettings(parseOptions());
const endpoint = await createEndpoint({
  ...system,
  tls,
  sessions,
  listen: { host: HOST, port: 0 },
  transport: { protocol },
  scheduler: () => new TrafficClassScheduler(scheduling),
});
const { identity } = endpoint;
const server = new RpcServer({ ...system, identity, services: [implement(Echo, { echo: (text) => text })] });
endpoint.listen((connection) => server.accept(connection));
let channel: RpcChannel | undefined;

const ACTIONS = {
  async wake({ gapMs }: Settings): Promise<void> {
    await sleep(gapMs);
  },
  async full(settings: Settings): Promise<void> {
    sessions.clear();
    await ACTIONS.resumed(settings);
  },
  async resumed({ port, gapMs }: Settings): Promise<void> {
    const connection = endpoint.connect({ address: { host: HOST, port }, role: 'worker' }, SILENT_CONNECTION_HANDLER);
    await sleep(gapMs);
    connection.close(CLOSE_CODES.NONE, 'measured');
  },
  async probe({ port, gapMs }: Settings): Promise<void> {
    probeTcp(endpoint.address, { host: HOST, port }, () => undefined);
    await sleep(gapMs);
  },
  async call({ port, gapMs }: Settings): Promise<void> {
    channel ??= new RpcChannel({
      ...system,
      endpoint,
      identity,
      target: { address: { host: HOST, port }, role: 'worker' },
    });
    await serviceClient(Echo, channel).echo('a small message');
    await sleep(gapMs);
  },
};

function reply(): void {
  const { user, system: kernel } = process.cpuUsage();
  process.send?.({ port: endpoint.address.port, cpuMs: (user + kernel) / 1_000 } satisfies PeerReply);
}

process.on('message', async ({ action, count, ...settings }: PeerRequest) => {
  for (let done = 0; done < count; done += 1) await ACTIONS[action](settings);
  reply();
});
process.on('disconnect', () => process.exit());
reply();
