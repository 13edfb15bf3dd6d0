import { expect } from 'chai';
import { Prng, RpcError, silentLogger } from '../../../src/base/index.js';
import { channelSettings, parseOptions } from '../../../src/config/index.js';
import {
  clientStream,
  defineService,
  implement,
  isShed,
  RetryBudget,
  RpcChannel,
  serverStream,
  serviceClient,
  unary,
  withoutInputConsumed,
} from '../../../src/rpc/index.js';
import { testIdentity, UdpProxy } from '../../../src/testing/index.js';
import { OverloadWitness } from '../../support/overload-witness.js';
import { closeEndpoints, endpoint, pause } from '../transport/quic/support.js';
import { QuicWorld } from './world.js';

const KiB = 1_024;
const Store = defineService('store', {
  echo: unary<Uint8Array, Uint8Array>(),
  upload: clientStream<{ pauseMs: number; isLast: boolean; bytes: Uint8Array }, number>(),
  download: serverStream<number, Uint8Array>(),
});
const PART = Buffer.alloc(32 * KiB, 7);
let runningHandlers = 0;

const store = implement(Store, {
  echo: (bytes) => bytes,
  async upload(parts) {
    runningHandlers += 1;
    try {
      let count = 0;
      for await (const { pauseMs, isLast } of parts) {
        count += 1;
        if (isLast) break;
        if (pauseMs > 0) await pause(pauseMs);
      }
      return count;
    } finally {
      runningHandlers -= 1;
    }
  },
  async *download(count) {
    runningHandlers += 1;
    try {
      for (let at = 0; at < count; at += 1) yield PART;
    } finally {
      runningHandlers -= 1;
    }
  },
});

const clientOf = (channel: RpcChannel) => serviceClient(Store, channel);

/** Makes one random call, which may be slow, be cancelled, reach its deadline, or be abandoned by either side. */
async function randomCall(client: ReturnType<typeof clientOf>, random: Prng, witness: OverloadWitness): Promise<void> {
  const afterMs = 1 + random.int(300);
  const ending = random.int(4);
  const options = [{ signal: AbortSignal.timeout(afterMs) }, { timeoutMs: afterMs }][ending] ?? { timeoutMs: 120_000 };
  const count = 1 + random.int(ending < 2 ? 200 : 30);
  const readCount = random.chance(0.3) ? 1 + random.int(count) : count;
  const pauseMs = random.chance(0.5) ? random.int(20) : 0;
  const kind = random.int(3);
  const witnessed = witness.begin(options.timeoutMs ?? Number.POSITIVE_INFINITY);
  try {
    if (kind === 0) {
      const bytes = Buffer.alloc(random.chance(0.5) ? 10 : count * 10 * KiB, count);
      expect(bytes.equals(await client.echo(bytes, options))).to.equal(true);
    } else if (kind === 1) {
      const parts = Array.from({ length: count }, (_, at) => ({ pauseMs, isLast: at + 1 === readCount, bytes: PART }));
      expect(await client.upload(parts, options)).to.equal(readCount);
    } else {
      let read = 0;
      for await (const part of client.download(count, options)) {
        expect(PART.equals(part)).to.equal(true);
        read += 1;
        if (read === readCount) break;
        if (pauseMs > 0) await pause(pauseMs);
      }
      expect(read).to.equal(readCount);
    }
  } catch (thrown) {
    const error = withoutInputConsumed(thrown);
    if (!(error instanceof RpcError)) throw error;
    // An overloaded server may shed a call just before its short deadline.
    if (ending === 1 && isShed(error) && witness.sawOverload(witnessed)) return;
    const isIntended = ending < 2 && ['CANCELLED', 'DEADLINE_EXCEEDED'].includes(error.code);
    if (!isIntended) throw error;
  } finally {
    witness.end(witnessed);
  }
}

describe('one QUIC connection with loss, cancellations, deadlines and slow readers', () => {
  const seed = process.env.SEED ?? 'endurance';
  const calls = Number(process.env.CALLS ?? 40);
  afterEach(closeEndpoints);

  for (const datagramBytesMax of [1_350, 'auto'] as const) {
    it(`still carries a large call (datagrams: ${datagramBytesMax}, seed: ${seed})`, async () => {
      const transport = {
        datagramBytesMax,
        connectionWindowBytes: 1_024 * KiB,
        streamWindowBytes: 256 * KiB,
        streamsMax: 64,
        handshakeTimeoutMs: 60_000,
        // With `auto`, the final large call on the lossless path may promote the connection, which replaces it.
        longPackets: 'bulk',
      } as const;
      const server = await endpoint('worker', 'w1', { transport });
      const client = await endpoint('client', 'c1', { transport });
      const world = new QuicWorld(server, client);
      world.serve(store);
      const proxy = await UdpProxy.start({ target: server.address, seed, hasExactDelays: false });
      const settings = parseOptions({});
      const channel = new RpcChannel({
        ...channelSettings(settings),
        endpoint: client,
        target: { ...world.target, address: proxy.address },
        identity: testIdentity('client', 'c1'),
        clock: world.clock,
        random: world.random,
        logger: silentLogger,
        retry: { ...settings.retry, attemptsMax: 1, budget: new RetryBudget(settings.retry.budget) },
        // Unread streams would make the channel move to a new connection.
      });
      const caller = clientOf(channel);
      try {
        await caller.echo(PART, { timeoutMs: 120_000 });
        proxy.setPath({ lossRate: 0.03, duplicateRate: 0.02, reorderRate: 0.02, reorderMs: 2 });
        const witness = new OverloadWitness();
        const callers = Array.from({ length: 4 }, async (_, at) => {
          const random = new Prng(`${seed} ${at}`);
          for (let call = 0; call < calls; call += 1) {
            await randomCall(caller, random, witness);
            if (!random.chance(0.05)) continue;
            proxy.cut(random.chance(0.5) ? 'toClient' : 'toTarget');
            await pause(random.int(100));
            proxy.heal();
          }
        });
        await Promise.all(callers);
        proxy.setPath({ lossRate: 0, duplicateRate: 0, reorderRate: 0 });
        const large = Buffer.alloc(3_000 * KiB, 9);
        expect(large.equals(await caller.echo(large, { timeoutMs: 120_000 }))).to.equal(true);
        await world.until('all handlers to end', () => runningHandlers === 0);
        expect(proxy.counters.toClient.lost).to.be.above(0);
        expect([client.counters.connectionsStalled, server.counters.connectionsStalled]).to.deep.equal([0, 0]);
        expect(channel.counters.connects).to.equal(1);
      } finally {
        await channel.close();
        await world.close();
        await proxy.close();
      }
    }).timeout(600_000);
  }
});
