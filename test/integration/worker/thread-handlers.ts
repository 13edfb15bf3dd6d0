/** The service of the thread tests. Its handlers run in threads and in processes. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { BroadcastChannel, isMainThread, threadId } from 'node:worker_threads';
import { trace } from '@opentelemetry/api';
import * as v from 'valibot';
import {
  batched,
  bidiStream,
  type CallContext,
  clientStream,
  defineService,
  implement,
  MetadataEntry,
  RpcError,
  serverStream,
  unary,
} from '../../../src/index.js';

export const Helper = defineService('helper', {
  length: unary({ input: v.string(), output: v.number() }),
  count: serverStream<number, number>(),
  pages: serverStream<{ page: number }, number>(),
  sum: clientStream<number, number>(),
  wait: unary<null, never>(),
});

export const Jobs = defineService('jobs', {
  run: unary<{ readonly job: keyof typeof JOBS; readonly input?: unknown }, unknown>(),
  parse: unary({
    input: v.pipe(
      v.string(),
      v.url(),
      v.transform((text) => new URL(text)),
    ),
    output: v.pipe(v.string(), v.nonEmpty()),
  }),
  embed: batched<string, unknown>({ sizeMax: 4, waitMs: 600_000 }),
  limited: unary<number, number>({ concurrency: 1 }),
  scarce: unary<number, number>({ concurrency: 1 }),
  ticks: serverStream<null, number>({ concurrency: 2 }),
  lengths: batched<string, number>({ sizeMax: 4 }),
  progress: serverStream<null, number>(),
  traceIds: serverStream<null, string | undefined>(),
  sum: clientStream<Buffer, number>(),
  double: bidiStream<number, number>(),
});

/** The name of the channel on which tests trigger code in threads. */
export const EVENTS = 'thread tests';

function report(event: string): void {
  appendFileSync(process.env.POOL_TEST_EVENTS as string, `${event}\n`);
}

/** Blocks the thread, as a computation does, but leaves the core to other tests. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

export interface NestedCall {
  readonly method: 'limited' | 'scarce';
  readonly filter: string;
  readonly gate: string;
  readonly holdsStream: boolean;
}

class Point {
  readonly x = 1;
}

class Money {
  readonly #cents = 500;

  get cents(): number {
    return this.#cents;
  }
}

const kept = { small: Buffer.alloc(100_000, 1), large: Buffer.alloc(2 ** 21, 2) };
const hanging = new AbortController();
let lastContext: CallContext | undefined;

const JOBS = {
  thread: () => (isMainThread ? process.pid : threadId),
  variable: (name: unknown) => process.env[name as string],
  echo: (input: unknown) => input,
  areBuffers: (input: unknown) => (input as unknown[]).map((item) => Buffer.isBuffer(item)),
  instances: () => ({ point: new Point(), url: new URL('https://a.example/b'), json: { toJSON: () => 5 } }),
  slice: () => kept.small.subarray(5, 8),
  kept: (size: unknown) => kept[size as 'small' | 'large'],
  private: (where: unknown) => {
    const value = { prices: [new Money()] };
    if (where === 'details') throw new RpcError('ABORTED', 'too expensive', { details: value });
    return value;
  },
  function: () => ({ list: [() => 1] }),
  cycle: () => {
    const list: unknown[] = [];
    list.push(list);
    return list;
  },
  reject: () => {
    throw new RpcError('NOT_FOUND', 'no such image', { details: { id: Buffer.from('a') }, retryAfterMs: 7 });
  },
  fail: () => {
    throw new TypeError('a bug');
  },
  context: (_: unknown, context: CallContext) => {
    const { method, headers, peer, remote, values, earlyData } = context;
    context.setHeader('Answered-By', 'handler');
    values.set('seen', values.get('user'));
    const remainingMs = context.remainingMs() ?? 0;
    const hasDeadline = remainingMs > 0 && remainingMs <= 100_000 && (context.deadline ?? 0) > performance.now();
    const rights = [peer.may('call:jobs.run'), peer.may('administer')];
    return { method, header: headers.tenant, peer: peer.id, rights, host: remote.host, earlyData, hasDeadline };
  },
  nested: async (_: unknown, { client }: CallContext) => {
    const helper = client.service(Helper);
    const counted: number[] = [];
    for await (const n of helper.count(1_000)) if (counted.push(n) === 3) break;
    const cancel = new AbortController();
    const waiting = helper.wait(null, { signal: cancel.signal });
    cancel.abort();
    const failures = [waiting, helper.length(5 as never)].map((call) =>
      call.catch((error: unknown) => error instanceof RpcError && error.reason),
    );
    const all = await client.callAllWorkers('helper.length', 'ab');
    return {
      length: await helper.length('abc'),
      counted,
      sum: await helper.sum(new Set([1, 2, 3]).values()),
      failures: await Promise.all(failures),
      all: all.map((result) => result.ok && result.value),
    };
  },
  scattered: async (_: unknown, { client }: CallContext) => {
    const all = client.all(Helper);
    const lengths = all.length('ab');
    const results = await Promise.all([
      Array.fromAsync(lengths),
      lengths,
      all.wait(null),
      client.scatter([{}], undefined, (_target, options) => client.service(Helper).wait(null, options)),
    ]);
    return results.flat().map((result) => (result.ok ? result.value : result.error.reason));
  },
  ownService: async (depth: unknown, { client }: CallContext): Promise<unknown> => {
    const own = client.service(Jobs);
    if (depth !== 0) return await own.run({ job: 'ownService', input: Number(depth) - 1 });
    const results: unknown[] = await Promise.all([own.parse('x:/a'), own.parse('x:/b'), own.lengths('abc')]);
    for await (const n of own.double([2])) {
      for await (const inner of own.double([n])) results.push(inner + (await own.limited(1)));
    }
    return results;
  },
  callLimited: (_: unknown, { client }: CallContext): Promise<number> => client.service(Jobs).limited(0),
  /** Calls a method on the workers that match `filter`, when the file `gate` exists. */
  callAt: async (input: unknown, { client }: CallContext): Promise<number> => {
    const { method, filter, gate, holdsStream } = input as NestedCall;
    const own = client.service(Jobs);
    if (holdsStream) await own.ticks(null, { filter })[Symbol.asyncIterator]().next();
    while (!existsSync(gate)) await sleep(10);
    return await own[method](0, { filter });
  },
  hang: (): Promise<never> => {
    hanging.abort();
    return new Promise(() => undefined);
  },
  abandonNested: async (_: unknown, { client }: CallContext): Promise<string> => {
    await client
      .service(Jobs)
      .run({ job: 'hang' }, { signal: hanging.signal })
      .catch(() => undefined);
    return await new Promise((resolve) => setTimeout(resolve, 300, 'fallback'));
  },
  reusedInput: async (_: unknown, { client }: CallContext) => {
    const helper = client.service(Helper);
    const [query, numbers] = [{ page: 1 }, [1, 2]];
    const [pages, sum] = [helper.pages(query), helper.sum(numbers)];
    query.page = 2;
    numbers.fill(0);
    const received: number[] = [];
    for await (const page of pages) received.push(page);
    return [...received, await sum];
  },
  keepLock: async (_: unknown, { client: { metadata } }: CallContext) => {
    for (const name of ['released', 'kept']) {
      const lock = await metadata.lock(name, { ttlMs: 600_000 });
      const { lost } = lock;
      lost.addEventListener('abort', () => report(`${name}: ${lost.reason.reason}`));
      if (name === 'released') await lock.release();
    }
  },
  metadata: async (_: unknown, { client: { metadata } }: CallContext) => {
    await using watch = metadata.watch('k');
    await watch.ready();
    await using lease = await metadata.lease(600_000);
    await metadata.put('k', { json: { a: 1 } }, { lease });
    const entry = await metadata.get('k');
    const { value: event } = await watch[Symbol.asyncIterator]().next();
    const lock = await metadata.lock('l', { ttlMs: 600_000 });
    const { succeeded } = await metadata.txn({ if: [{ key: lock.key, createRevision: lock.fencingToken }], do: [] });
    const held = [lock.isHeld];
    await lock.release();
    held.push(lock.isHeld, lock.lost.aborted);
    const leased = entry?.lease === lease.id;
    return {
      isEntry: entry instanceof MetadataEntry,
      json: entry?.json(),
      leased,
      event: event?.type,
      succeeded,
      held,
    };
  },
  keepContext: (_: unknown, context: CallContext) => {
    lastContext = context;
  },
  useKeptContext: () => lastContext?.setHeader('a', 'b'),
  startTracing: async () => {
    const { NodeTracerProvider } = await import('@opentelemetry/sdk-trace-node');
    new NodeTracerProvider().register();
  },
  span: (_: unknown, { client }: CallContext) =>
    trace.getTracer('test').startActiveSpan('inner', async (span) => {
      await client.service(Helper).length('a');
      span.end();
      return { ...span.spanContext() };
    }),
  compute: (_: unknown, { signal }: CallContext) => {
    report('computing');
    while (!signal.aborted) block(2);
    report((signal.reason as RpcError).reason);
  },
  ignoreSignal: (): void => {
    report('ignoring');
    block(Number.POSITIVE_INFINITY);
  },
  /** Reports the id of a grandchild, and never returns. */
  startProgram: async (how: unknown): Promise<void> => {
    const args = ['-c', 'sleep 600 & echo "pid $!" >> "$POOL_TEST_EVENTS"; wait'];
    if (how === 'sync') execFileSync('sh', args);
    else spawn('sh', args, { detached: how === 'detached' });
    await new Promise(() => undefined);
  },
  /** Reports the ids of a grandchild and of a new child, both outside the process group, and exits. */
  abandonPrograms: async (): Promise<void> => {
    const program = `console.log(String(child_process.spawn('sleep', ['600'], { detached: true }).pid))`;
    const [grandchild] = await once(spawn(process.execPath, ['-e', program]).stdout, 'data');
    report(`pids ${Number(grandchild)} ${spawn('sleep', ['600'], { detached: true }).pid}`);
    process.exit(3);
  },
  leavePrograms: () => [false, true].map((detached) => spawn('sleep', ['600'], { detached, stdio: 'ignore' }).pid),
  hangInExit: (): void => {
    process.on('exit', () => block(Number.POSITIVE_INFINITY));
    process.exit(3);
  },
  /** Computes in the callback of an addon, until the file exists. */
  native: async (file: unknown): Promise<void> => {
    const { callBack } = await import('./native-calls.js');
    callBack(() => {
      report('native');
      while (!existsSync(file as string)) block(10);
      report('returned');
    });
  },
  /** Waits for asynchronous work of an addon, which ends when the test opens the named pipe. */
  nativeWork: async (pipe: unknown): Promise<void> => {
    const { openAsync } = await import('./native-calls.js');
    openAsync(pipe as string, () => report('opened'));
    report('native');
    await new Promise(() => setInterval(() => undefined, 1_000));
  },
  /** Returns before that work has ended. */
  leaveNativeWork: async (pipe: unknown): Promise<void> => {
    const { openAsync } = await import('./native-calls.js');
    openAsync(pipe as string, () => undefined);
    process.on('exit', () => report('exiting'));
  },
  /** Keeps a libuv handle open until the file `gate` exists, and never returns. */
  holdHandle: async (input: unknown): Promise<void> => {
    const { type, pipe, gate, blocks } = input as { type: string; pipe: string; gate: string; blocks: boolean };
    const close = (await import('./native-calls.js')).openHandle(type, pipe);
    report('native');
    while (!existsSync(gate)) await (blocks ? block(10) : sleep(10));
    report('closing');
    close();
    await new Promise(() => setInterval(() => undefined, 1_000));
  },
  /** Keeps a callback registered until the file exists, without keeping the event loop alive, and never returns. */
  holdCallback: async (gate: unknown): Promise<void> => {
    const unregister = (await import('./native-calls.js')).registerCallback();
    report('native');
    while (!existsSync(gate as string)) await sleep(10, undefined, { ref: false });
    report('unregistering');
    unregister();
    block(Number.POSITIVE_INFINITY);
  },
  hangWithAddon: async (how: unknown): Promise<void> => {
    const { abs, callBack, openAsync } = await import('./native-calls.js');
    await new Promise<void>((resolve) => openAsync('', resolve));
    if (how === 'after callback') callBack(() => undefined);
    report('hanging');
    if (how === 'wait' || how === 'after callback') block(Number.POSITIVE_INFINITY);
    if (how === 'exit') JOBS.hangInExit();
    if (how === 'regex') /^(a+)+$/.test(`${'a'.repeat(100)}b`);
    while (how === 'calls') abs(-1);
    while (how === 'work') await new Promise<void>((resolve) => openAsync('', resolve));
    await new Promise(() => setInterval(() => undefined, 1_000));
  },
  blockLater: (): void => {
    const channel = new BroadcastChannel(EVENTS);
    channel.onmessage = JOBS.ignoreSignal;
  },
  /** Crashes when the integer in the next message has changed. */
  crashLater: (): void => {
    new BroadcastChannel(EVENTS).onmessage = (event) => {
      report('about to crash');
      Atomics.wait((event as { data: Int32Array }).data, 0, 0);
      process.exit(3);
    };
  },
  crash: async (how: unknown, { client }: CallContext) => {
    await client.metadata.lock('crash', { ttlMs: 600_000 });
    if (how === 'exit') process.exit(3);
    if (how === 'kill') process.kill(process.pid, 'SIGKILL');
    setImmediate(() => {
      throw new Error('uncaught');
    });
    await new Promise(() => undefined);
  },
};

export const jobs = implement(Jobs, {
  run: ({ job, input }, context) => JOBS[job](input, context),
  parse: (url) => url.pathname.slice(1),
  embed: (texts, { calls }) => {
    const tensor = new Float32Array(new SharedArrayBuffer(8 * texts.length));
    return texts.map((text, at) => {
      if (text === 'invalid') return new RpcError('INVALID_ARGUMENT', `${calls[at]?.fairnessKey} sent nonsense`);
      calls[at]?.setHeader('text', text);
      tensor.set([text.length, texts.length], 2 * at);
      return text === 'cycle' ? JOBS.cycle() : tensor.subarray(2 * at, 2 * at + 2);
    });
  },
  limited: async (depth, { client }) =>
    depth === 0 ? 1 : Number(await client.service(Jobs).run({ job: 'callLimited' })),
  scarce: () => 2,
  async *ticks(_, { signal }) {
    yield 1;
    await once(signal, 'abort');
  },
  lengths: (texts) => texts.map(({ length }) => length),
  async *traceIds() {
    for (let i = 0; i < 2; i++) yield trace.getActiveSpan()?.spanContext().traceId;
  },
  *progress(_, { signal }) {
    try {
      yield 1;
      yield 2;
      for (;;) {
        signal.throwIfAborted();
        block(2);
      }
    } finally {
      report('cleaned up');
    }
  },
  sum: async (chunks) => {
    let sum = 0;
    for await (const chunk of chunks) sum += chunk.readUInt8(0);
    return sum;
  },
  async *double(numbers) {
    for await (const n of numbers) yield 2 * n;
  },
});
