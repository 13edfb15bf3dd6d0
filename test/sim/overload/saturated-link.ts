import { formatAddress, Prng, pause, RpcError } from '../../../src/base/index.js';
import {
  bidiStream,
  type CallContext,
  type ClusterCallOptions,
  clientStream,
  defineService,
  implement,
  type ServiceClient,
  serverStream,
  serviceClient,
  unary,
  withoutInputConsumed,
} from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { Bottleneck } from '../bottleneck/bottleneck.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

export const UPLOAD_KINDS = ['unary', 'clientStream', 'bidiStream', 'serverStream'] as const;
export type UploadKind = (typeof UPLOAD_KINDS)[number];
/** The link carries this many requests of {@link REQUEST_BYTES} per second. */
export const CAPACITY = 25;
export const REQUEST_BYTES = 120_000;
export const TIMEOUT_MS = 1_000;

/** Each method answers with the number of bytes that it has received. */
function defineSink(limits: Limits) {
  return defineService('sink', {
    unary: unary<Uint8Array, number>(limits),
    clientStream: clientStream<Uint8Array, number>(limits),
    bidiStream: bidiStream<Uint8Array, number>(limits),
    serverStream: serverStream<Uint8Array, number>(limits),
  });
}

type Sink = ReturnType<typeof defineSink>;

interface Limits {
  readonly concurrency?: number;
}

export interface UploadOptions extends ClusterCallOptions {
  readonly bytes?: number;
  /** Replaces the three messages of a stream, and must have `bytes` in total. */
  readonly input?: AsyncIterable<Uint8Array>;
  readonly handler?: 'hangs' | 'neverReads';
}

export interface UploadCall {
  readonly bytes: number;
  hasRun: boolean;
  receivedBytes: number;
  endedMs?: number;
  error?: RpcError;
}

/** A simulated cluster whose client reaches all workers through one slow link. */
export class SaturatedLink {
  readonly clock = new SimulatedClock();
  readonly cluster: SimulatedCluster;
  readonly calls: UploadCall[] = [];
  /** The positions in `calls`, in the order in which their handlers have started. */
  readonly started: number[] = [];
  readonly workers: Worker[] = [];
  private api!: ServiceClient<Sink['methods'], ClusterCallOptions>;
  private readonly random: Prng;
  private readonly workerAddresses = new Set<string>();

  private constructor(seed: string, loadShedding: boolean) {
    const link = new Bottleneck(this.clock, (8 * CAPACITY * REQUEST_BYTES) / 1e6);
    this.random = new Prng(seed);
    this.cluster = new SimulatedCluster(seed, { rpc: { loadShedding } }, undefined, {
      clock: this.clock,
      latencyMs: 2,
      streamWindowBytes: 100_000,
      extraDelayMs: (_from, to, bytes) => (this.workerAddresses.has(formatAddress(to)) ? link.pass(bytes) : 0),
    });
  }

  /** With `isDirect`, the calls use a plain channel to the first worker. */
  static async start({
    seed = 'link',
    workers = 1,
    loadShedding = true,
    isDirect = false,
    limits = {} as Limits,
  } = {}): Promise<SaturatedLink> {
    const link = new SaturatedLink(seed, loadShedding);
    const { cluster } = link;
    const sink = defineSink(limits);
    await cluster.director();
    const started = Array.from({ length: workers }, (_, index) => cluster.worker(`w${index}`, [link.service(sink)]));
    link.workers.push(...started);
    await cluster.until(() => started.every(({ registered }) => registered));
    const addresses = started.map((worker) => cluster.endpoint(worker).address);
    for (const address of addresses) link.workerAddresses.add(formatAddress(address));
    if (isDirect) {
      const { channel } = cluster.channels().acquire({ address: addresses[0]!, role: 'worker', id: undefined });
      link.api = serviceClient(sink, channel);
    } else {
      const client = cluster.client();
      await cluster.run(client.begin(10_000));
      link.api = client.service(sink);
    }
    await link.clock.advance(200);
    return link;
  }

  call(kind: UploadKind, { bytes = REQUEST_BYTES, input, handler, ...given }: UploadOptions = {}): UploadCall {
    const call: UploadCall = { bytes, hasRun: false, receivedBytes: 0 };
    const headers = { id: String(this.calls.length), handler: handler ?? 'answers' };
    const options = { timeoutMs: TIMEOUT_MS, headers, ...given };
    const { api } = this;
    const send = async (): Promise<void> => {
      const messages = input ?? this.produce(3, bytes / 3);
      if (kind === 'unary') await api.unary(ZEROS.subarray(0, bytes), options);
      else if (kind === 'clientStream') await api.clientStream(messages, options);
      else if (kind === 'bidiStream') for await (const _ of api.bidiStream(messages, options));
      else for await (const _ of api.serverStream(ZEROS.subarray(0, bytes), options));
    };
    this.calls.push(call);
    void send()
      .catch((error: unknown) => {
        call.error = RpcError.from(withoutInputConsumed(error));
      })
      .then(() => {
        call.endedMs = this.clock.nowMs();
      });
    return call;
  }

  async *produce(count: number, bytes: number, pauseMs = 0): AsyncGenerator<Uint8Array> {
    for (let made = 0; made < count; made += 1) {
      yield ZEROS.subarray(0, bytes);
      if (pauseMs > 0) await pause(this.clock, pauseMs);
    }
  }

  /** Schedules an open-loop load. The returned list grows as time passes. */
  offer(perSecond: number, durationMs: number, call: (index: number) => UploadCall): UploadCall[] {
    const calls: UploadCall[] = [];
    const intervalMs = 1_000 / perSecond;
    for (let atMs = 0; atMs + intervalMs <= durationMs; atMs += intervalMs) {
      this.clock.setTimer(atMs + this.random.float() * intervalMs, () => calls.push(call(calls.length)));
    }
    return calls;
  }

  /** Lets `ms` pass, and returns the share of the link's capacity that went to the calls that have succeeded meanwhile. */
  async goodputDuring(ms: number): Promise<number> {
    const fromMs = this.clock.nowMs();
    await this.clock.advance(ms);
    const succeeded = this.calls.filter(({ error, endedMs = fromMs }) => error === undefined && endedMs > fromMs);
    return succeeded.reduce((sum, { bytes }) => sum + bytes, 0) / ((CAPACITY * REQUEST_BYTES * ms) / 1_000);
  }

  /** Waits until the calls have ended, and returns what went wrong. */
  async failuresOf(calls: readonly UploadCall[]): Promise<string[]> {
    await this.cluster.until(() => calls.every(({ endedMs }) => endedMs !== undefined));
    return calls.flatMap(
      ({ error, bytes, receivedBytes }) => error?.reason ?? (receivedBytes === bytes ? [] : 'truncated'),
    );
  }

  private service(sink: Sink) {
    const read = async (messages: AsyncIterable<Uint8Array> | Uint8Array[], context: CallContext): Promise<number> => {
      const { id, handler } = context.headers;
      const call = this.calls[Number(id)]!;
      call.hasRun = true;
      this.started.push(Number(id));
      if (handler !== 'neverReads') for await (const { length } of messages) call.receivedBytes += length;
      if (handler !== 'answers') await new Promise((resolve) => context.signal.addEventListener('abort', resolve));
      return call.receivedBytes;
    };
    return implement(sink, {
      unary: (message, context) => read([message], context),
      clientStream: read,
      async *bidiStream(messages, context) {
        yield await read(messages, context);
      },
      async *serverStream(message, context) {
        yield await read([message], context);
      },
    });
  }
}

const ZEROS = new Uint8Array(1_000_000);
