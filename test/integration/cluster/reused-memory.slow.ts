import { createHash, randomBytes } from 'node:crypto';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { expect } from 'chai';
import { blocks } from '../../../src/base/index.js';
import {
  bidiStream,
  type ClientInterceptor,
  Cluster,
  type ClusterCallOptions,
  type ClusterClient,
  defineService,
  implement,
  RpcError,
  unary,
} from '../../../src/index.js';
import { until } from './support.js';

type Content = Uint8Array | Float32Array | string;
/** The test runner overwrites released blocks, so a block that is read too late changes the digest. */
interface Parcel {
  digest: string;
  content: Content;
  /** How the first attempt behaves. */
  first?: 'rejected' | 'slow';
}

const Post = defineService('post', {
  echo: unary<Parcel, Parcel>({ idempotent: true }),
  /** Like `echo`. Its timeouts may cause its own calls to be shed, but not those of `echo`. */
  hasty: unary<Parcel, Parcel>({ idempotent: true }),
  bare: unary<Content, Content>({ idempotent: true }),
  relay: bidiStream<Parcel, Parcel>(),
});

const CALLERS = 16;
const SIZES = [3_000, 40_000, 70_000, 300_000, 1_000_000, 1_200_000];

function digestOf(content: Content): string {
  return createHash('sha1').update(content).digest('hex');
}

/** Its size and its encoder depend on `n`. */
function parcelOf(n: number): Parcel {
  const bytes = randomBytes(SIZES[n % SIZES.length] as number);
  const forms = [
    () => bytes,
    () => bytes,
    () => bytes,
    () => new Float32Array(new Uint8Array(bytes).buffer),
    () => bytes.toString('base64'),
  ];
  const content = (forms[n % forms.length] as () => Content)();
  return { digest: digestOf(content), content };
}

/** Overwrites a value that has been passed to a call, which must have its own copy. */
function overwrite({ content }: Parcel): void {
  if (typeof content !== 'string') content.fill(0);
}

function postOffice() {
  const received: Parcel[] = [];
  const seen = new Set<string>();
  const echo = async (parcel: Parcel, { signal }: { signal: AbortSignal }): Promise<Parcel> => {
    received.push(parcel);
    const isFirst = !seen.has(parcel.digest);
    seen.add(parcel.digest);
    if (isFirst && parcel.first === 'rejected') throw new RpcError('UNAVAILABLE', 'try again', { retryable: true });
    if (isFirst && parcel.first === 'slow') await setTimeout(100, undefined, { signal });
    return parcel;
  };
  const service = implement(Post, { echo, hasty: echo, bare: (content) => content, relay: (parcels) => parcels });
  return { received, service };
}

/** Sends every call twice, in later event-loop iterations. */
const repeatLater: ClientInterceptor<ClusterCallOptions> = (next) => async (request) => {
  await setImmediate();
  const [reply] = await Promise.all([next(request), next(request)]);
  return reply;
};

async function inParallel(callsEach: number, call: (n: number) => Promise<void>): Promise<void> {
  let count = 0;
  const caller = async (): Promise<void> => {
    for (let at = 0; at < callsEach; at++) await call(count++);
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
}

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`large messages in reused memory, over ${protocol}`, () => {
    let cluster: Cluster;
    let client: ClusterClient;
    let office: ReturnType<typeof postOffice>;
    /** Replies and inputs are checked last, when their blocks would have been reused many times. */
    let replies: Parcel[];

    beforeEach(async () => {
      office = postOffice();
      replies = [];
      cluster = await Cluster.local({ workers: 2, services: [office.service], transport: { protocol } });
      client = await cluster.client({ retry: { budget: { tokensMax: 1_000 } } });
    });

    afterEach(() => cluster.close());

    async function send(
      via: ClusterClient,
      parcel: Parcel,
      options?: ClusterCallOptions,
      method: 'echo' | 'hasty' = 'echo',
    ): Promise<void> {
      const reply = via.service(Post)[method](parcel, options);
      overwrite(parcel);
      replies.push({ digest: parcel.digest, content: (await reply).content });
    }

    function expectIntact(): void {
      const damaged = [...replies, ...office.received].filter(({ digest, content }) => digestOf(content) !== digest);
      expect(damaged.length, 'damaged messages').to.equal(0);
    }

    it('arrive intact in every format', async () => {
      await inParallel(4, async (n) => {
        await send(client, parcelOf(n));
        const parcel = parcelOf(n);
        const reply = client.service(Post).bare(parcel.content);
        overwrite(parcel);
        replies.push({ digest: parcel.digest, content: await reply });
      });
      expectIntact();
    });

    it('arrive intact when they are retried', async () => {
      await inParallel(4, (n) => send(client, { ...parcelOf(n), first: 'rejected' }));
      expect(office.received.length).to.equal(2 * replies.length);
      expectIntact();
    });

    it('arrive intact when they are hedged', async () => {
      await inParallel(4, (n) => send(client, { ...parcelOf(n), first: 'slow' }, { hedgeAfterMs: 1 + (n % 20) }));
      expect(client.stats().hedges).to.be.above(0);
      expectIntact();
    });

    it('arrive intact or not at all when calls are aborted or time out', async () => {
      const endings = [
        () => undefined,
        () => ({ signal: AbortSignal.abort() }),
        (n: number) => ({ signal: AbortSignal.timeout(n % 23) }),
        (n: number) => ({ timeoutMs: 1 + (n % 23) }),
      ];
      const codes = new Set<string>();
      await inParallel(10, async (n) => {
        const options = endings[Math.floor(n / 7) % endings.length]?.(n);
        const parcel: Parcel = { ...parcelOf(n), first: 'slow' };
        if (options === undefined) await send(client, parcel);
        else await send(client, parcel, options, 'hasty').catch((error: RpcError) => codes.add(error.code));
      });
      // A call may also be shed, or reach its deadline during the handshake.
      for (const code of ['RESOURCE_EXHAUSTED', 'UNAVAILABLE']) codes.delete(code);
      expect([...codes]).to.have.members(['CANCELLED', 'DEADLINE_EXCEEDED']);
      expectIntact();
    });

    it('arrive intact when an interceptor delays and repeats them', async () => {
      const intercepted = await cluster.client({ interceptors: [repeatLater] });
      await inParallel(3, (n) => send(intercepted, parcelOf(n)));
      expect(office.received.length).to.equal(2 * replies.length);
      expectIntact();
    });

    it('arrive intact in streams that wait for the link', async () => {
      await inParallel(1, async (stream) => {
        const parcels = Array.from({ length: 6 }, (_, at) => parcelOf(stream + at));
        for await (const parcel of client.service(Post).relay(parcels)) replies.push(parcel);
      });
      expect(replies.length).to.equal(6 * CALLERS);
      expectIntact();
    });

    it('leave no spare blocks in an idle process', async () => {
      await inParallel(1, () => send(client, parcelOf(10)));
      expect(blocks.spareBytes).to.be.above(CALLERS * 1_000_000);
      await until(() => blocks.spareBytes < 100_000);
    });
  });
}
