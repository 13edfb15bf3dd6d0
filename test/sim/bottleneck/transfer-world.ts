import { Prng, silentLogger } from '../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { clientStream, defineService, implement, methodRef, serverStream, unary } from '../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, SimulatedProcess, testIdentity } from '../../../src/testing/index.js';
import { Bottleneck } from './bottleneck.js';

const Files = defineService('files', {
  upload: clientStream<Uint8Array, null>({ compressible: false }),
  download: serverStream<null, Uint8Array>({ compressible: false }),
  read: unary<number, Uint8Array>({ compressible: false }),
});

/** Clients that reach one server through a slow link, in virtual time. Transfers are endless. */
export class TransferWorld {
  readonly clock = new SimulatedClock();
  readonly server = new SimulatedProcess({ clock: this.clock });
  readonly up: Bottleneck;
  readonly down: Bottleneck;
  oneWayMs: number;
  /** Returns the delay of the next packet that no queue causes. Packets keep their order. */
  noiseMs = (): number => 0;
  /** The bytes that each transfer has delivered. */
  private readonly delivered: number[] = [];
  private readonly random = new Prng('bottleneck');
  private readonly network;
  private readonly target;

  constructor(megabits = 10, rttMs = 20, windowBytes = 8 << 20) {
    const { clock, random, server: process } = this;
    this.up = new Bottleneck(clock, megabits);
    this.down = new Bottleneck(clock, megabits);
    this.oneWayMs = rttMs / 2;
    this.network = createMemoryNetwork({
      clock,
      windowBytes,
      streamWindowBytes: 4 << 20,
      extraDelayMs: (_from, to, bytes) =>
        this.oneWayMs + this.noiseMs() + (to.port === PORT ? this.up : this.down).pass(bytes),
    });
    const identity = testIdentity('worker', 'w1');
    const address = { host: '127.0.0.1', port: PORT };
    const files = implement(Files, {
      upload: async (chunks) => {
        for await (const chunk of chunks) this.count(chunk[0] as number, chunk);
        return null;
      },
      download: () => endless(0),
      read: (bytes) => Buffer.alloc(bytes),
    });
    const server = new RpcServer({ identity, services: [files], clock: process, random, logger: silentLogger });
    this.network.createEndpoint({ identity, address, process }).listen((connection) => server.accept(connection));
    this.target = { address, role: identity.role };
  }

  /** A client on a machine of its own. */
  client({ clockRate = 1, wallOffsetMs = 0, stallMs = 0 } = {}): RpcChannel {
    const process = new SimulatedProcess({ clock: this.clock, clockRate });
    if (stallMs > 0) this.stall(process, stallMs);
    process.jumpWallClock(wallOffsetMs);
    const identity = testIdentity('client', 'c1');
    const endpoint = this.network.createEndpoint({ identity, process });
    const { target, random } = this;
    return new RpcChannel({ endpoint, identity, target, clock: process, random, logger: silentLogger });
  }

  /** Lets a process run for only 2 ms at a time, between random stalls with a mean of `meanMs`. */
  stall(process: SimulatedProcess, meanMs: number): void {
    process.pause();
    this.clock.setTimer((meanMs * (1 - Math.log(1 - this.random.float()))) / 2, () => {
      process.resume();
      this.clock.setTimer(2, () => this.stall(process, meanMs));
    });
  }

  upload(client = this.client()): void {
    void client.clientStream(methodRef(Files, 'upload'), endless(this.delivered.push(0) - 1), ENDLESS);
  }

  /** Sends a small message on a stream, and returns how long the reply took. */
  async smallStreamMs(client: RpcChannel): Promise<number> {
    const startMs = this.clock.nowMs();
    let isDone = false;
    void client.clientStream(methodRef(Files, 'upload'), [Buffer.alloc(100)]).then(() => (isDone = true));
    await this.clock.runUntil(() => isDone, 10_000);
    return this.clock.nowMs() - startMs;
  }

  async download(client = this.client()): Promise<void> {
    const transfer = this.delivered.push(0) - 1;
    for await (const chunk of this.chunks(client)) this.count(transfer, chunk);
  }

  chunks(client: RpcChannel): AsyncIterable<Uint8Array> {
    return client.serverStream(methodRef(Files, 'download'), null, ENDLESS) as AsyncIterable<Uint8Array>;
  }

  /** Makes one streaming call of 3 KB after another. */
  async smallStreams(client: RpcChannel): Promise<void> {
    const chunk = Buffer.alloc(3_000, this.delivered.push(0) - 1);
    for (;;) await client.clientStream(methodRef(Files, 'upload'), [chunk], ENDLESS);
  }

  /** Makes one unary call after another. */
  async read(client = this.client(), replyBytes = 400_000): Promise<void> {
    const transfer = this.delivered.push(0) - 1;
    for (;;) this.count(transfer, (await client.unary(methodRef(Files, 'read'), replyBytes)) as Uint8Array);
  }

  /** Lets time pass. Returns the 99th percentile of the link's queue, and the fractions of it that the transfers got. */
  async measure(ms: number, link = this.up): Promise<{ queueMs: number; shares: number[]; share: number }> {
    const before = [...this.delivered];
    const queuesMs: number[] = [];
    for (let atMs = 0; atMs < ms; atMs += 7) this.clock.setTimer(atMs, () => queuesMs.push(link.queueMs));
    await this.clock.advance(ms);
    const shares = this.delivered.map((bytes, at) => (bytes - (before[at] ?? 0)) / (ms * link.bytesPerMs));
    const queueMs = queuesMs.sort((a, b) => a - b)[Math.floor(0.99 * queuesMs.length)] as number;
    return { queueMs, shares, share: shares.reduce((sum, share) => sum + share, 0) };
  }

  private count(transfer: number, { length }: Uint8Array): void {
    this.delivered[transfer] = (this.delivered[transfer] ?? 0) + length;
  }
}

async function* endless(transfer: number): AsyncGenerator<Uint8Array> {
  const chunk = Buffer.alloc(16_384, transfer);
  for (;;) yield chunk;
}

const PORT = 7_000;
const ENDLESS = { timeoutMs: 0, compress: false };
