/**
 * `node dist/test/sim/recovery/measure-prices.js` prints the CPU times that `prices.ts` holds.
 *
 * An idle node runs mostly unoptimised code on cold caches, so a benchmark loop would understate its costs. Each round
 * therefore starts a new client and server on loopback, does an operation once to load its code, and measures the CPU
 * time of all threads over 20 more, 200 ms apart. The result is the median of three rounds. For abandoned handshakes,
 * the server is paused until the client has closed them all. Frequent operations, like those of a director, run 500 times
 * before and 500 times during the measurement, 10 ms apart.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { testTls } from '../../support/certs.js';
import type { PeerOptions, PeerReply, PeerRequest } from './measured-peer.js';
import type { Sides } from './prices.js';

const ROUNDS = 3;
const RARE = { warmUps: 1, count: 20, gapMs: 200 };
const FREQUENT = { warmUps: 500, count: 500, gapMs: 10 };
/** The time for the server to finish its work. */
const SETTLE_MS = 1_000;

interface Operation {
  readonly action: PeerRequest['action'];
  readonly pace?: typeof RARE;
  readonly isAbandoned?: boolean;
}

const MEASURED: Readonly<Record<string, Operation>> = {
  'wake-up': { action: 'wake' },
  call: { action: 'call' },
  'frequent wake-up': { action: 'wake', pace: FREQUENT },
  'frequent call': { action: 'call', pace: FREQUENT },
  'full handshake': { action: 'full' },
  'resumed handshake': { action: 'resumed' },
  'abandoned handshake': { action: 'full', isAbandoned: true },
  probe: { action: 'probe' },
};

async function measure(protocol: PeerOptions['protocol'], { action, pace = RARE, isAbandoned = false }: Operation) {
  const { warmUps, count, gapMs } = pace;
  const client = await startPeer(protocol, 'w1');
  const server = await startPeer(protocol, 'w2');
  try {
    const readServer = async (): Promise<PeerReply> => {
      await sleep(SETTLE_MS);
      return await ask(server, { action, count: 0, gapMs, port: 0 });
    };
    const { port } = await readServer();
    const clientBefore = await ask(client, { action, count: warmUps, gapMs, port });
    const serverBefore = await readServer();
    if (isAbandoned) server.kill('SIGSTOP');
    const clientAfter = await ask(client, { action, count, gapMs, port });
    server.kill('SIGCONT');
    const serverAfter = await readServer();
    return {
      clientMs: (clientAfter.cpuMs - clientBefore.cpuMs) / count,
      serverMs: (serverAfter.cpuMs - serverBefore.cpuMs) / count,
    };
  } finally {
    client.kill('SIGKILL');
    server.kill('SIGKILL');
  }
}

async function startPeer(protocol: PeerOptions['protocol'], id: string): Promise<ChildProcess> {
  const options: PeerOptions = { protocol, tls: (await testTls({ role: 'worker', id })).files };
  // V8 would otherwise collect the garbage of the start about 8 s later, during the measurement.
  const execArgv = ['--no-memory-reducer'];
  const peer = fork(new URL('./measured-peer.js', import.meta.url), [JSON.stringify(options)], { execArgv });
  await once(peer, 'message');
  return peer;
}

async function ask(peer: ChildProcess, request: PeerRequest): Promise<PeerReply> {
  peer.send(request);
  const [reply] = await once(peer, 'message');
  return reply;
}

function median(values: number[]): string | undefined {
  return values.sort((a, b) => a - b)[Math.floor(values.length / 2)]?.toFixed(2);
}

for (const protocol of ['quic', 'tcp'] as const) {
  for (const [name, operation] of Object.entries(MEASURED)) {
    if (operation.action === 'probe' && protocol === 'quic') continue;
    const rounds: Sides[] = [];
    for (let round = 0; round < ROUNDS; round += 1) rounds.push(await measure(protocol, operation));
    const client = median(rounds.map(({ clientMs }) => clientMs));
    const server = median(rounds.map(({ serverMs }) => serverMs));
    process.stdout.write(`${protocol}, ${name}: client ${client} ms, server ${server} ms\n`);
  }
}
