import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { createGateway } from '../../../src/http/index.js';
import {
  type CallContext,
  Cluster,
  type ClusterClient,
  clientStream,
  defineService,
  implement,
  type RpcError,
  serverStream,
  silentLogger,
  unary,
  unchecked,
  withRequest,
} from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';
import { HeapBudget } from '../../../src/transport/index.js';
import { until } from '../cluster/support.js';

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

const Texts = defineService('texts', {
  measure: unary<string | Uint8Array, number>(),
  attempt: unary<string, number | undefined>(),
  upload: clientStream<string, number>(),
  uploadNamed: withRequest(clientStream<string, number>(), unchecked<string>()),
  download: serverStream<number, string>(),
});
const TEXT = 'a'.repeat(100_000);

describe('the heap for decoded messages', () => {
  const { hold } = HeapBudget.prototype;
  let cluster: Cluster;
  let client: ClusterClient;
  /** What all nodes have counted, and what the last handler of an upload saw of that after its loop. */
  let heldBytes = 0;
  let heldAfterLoop = 0;
  let isFull: (budget: HeapBudget) => boolean;

  async function upload(messages: AsyncIterable<string>): Promise<number> {
    let length = 0;
    for await (const message of messages) length += message.length;
    heldAfterLoop = heldBytes;
    return length;
  }

  before(async () => {
    isFull = () => false;
    HeapBudget.prototype.hold = function (_, bytes) {
      if (bytes > 0 && isFull(this)) return false;
      heldBytes += bytes;
      return true;
    };
    const texts = implement(Texts, {
      measure: ({ length }) => length,
      attempt: (_, context: CallContext) => jobOf(context)?.attempt,
      upload,
      uploadNamed: ({ messages }) => upload(messages),
      async *download(count) {
        yield* Array(count).fill(TEXT);
      },
    });
    cluster = await Cluster.local({ workers: 1, services: [texts], logger: silentLogger });
    client = await cluster.client({ retry: { attemptsMax: 1 } });
  });
  afterEach(async () => {
    isFull = () => false;
    await until(() => heldBytes === 0);
  });
  after(async () => {
    HeapBudget.prototype.hold = hold;
    await cluster.close();
  });

  const texts = () => client.service(Texts);
  const outcome = (call: Promise<unknown>) => call.catch((error: RpcError) => error.reason);

  for (const [name, call] of [
    ['a request on a lane', () => texts().measure(TEXT.slice(0, 20_000))],
    ['a large request', () => texts().measure(TEXT)],
    ['an upload', () => texts().upload([TEXT])],
    ['the request of an upload', () => texts().uploadNamed({ request: TEXT, messages: [] })],
    ['a download', () => texts().download(1)[Symbol.asyncIterator]().next()],
  ] as const) {
    it(`rejects ${name} when it is full`, async () => {
      isFull = () => true;
      expect(await outcome(call())).to.equal('OVERLOADED');
    });
  }

  it('is not needed for small messages and binary data', async () => {
    isFull = () => true;
    expect(await texts().measure('small')).to.equal(5);
    expect(await texts().measure(Buffer.from(TEXT))).to.equal(TEXT.length);
  });

  it('counts the last message of an upload until its handler ends', async () => {
    expect(await texts().upload([TEXT, TEXT])).to.equal(2 * TEXT.length);
    expect(heldAfterLoop).to.be.within(TEXT.length, 2 * TEXT.length);
  });

  for (const ending of ['next', 'return'] as const) {
    it(`counts a download until ${ending}() has ended it`, async () => {
      const replies = texts().download(1)[Symbol.asyncIterator]();
      await replies.next();
      expect(heldBytes).to.be.above(TEXT.length);
      await replies[ending]!();
      expect(heldBytes).to.equal(0);
    });
  }

  it('counts a download until it is collected, if the program drops it', async () => {
    await texts().download(1)[Symbol.asyncIterator]().next();
    await until(() => {
      collectGarbage();
      return heldBytes === 0;
    });
  });

  it('delays a job when it is full, without using up an attempt', async () => {
    let rejections = 0;
    isFull = () => ++rejections <= 2;
    const job = await jobs(client).service(Texts).attempt(TEXT);
    expect([await job.result(), rejections]).to.deep.equal([1, 3]);
  });

  for (const [method, type, body] of [
    ['measure', 'application/json', Buffer.from(`"${TEXT}"`)],
    ['upload', 'application/x-ndjson', Buffer.from(`"${TEXT}"`)],
    ['upload', 'application/connect+json', Buffer.concat([Buffer.of(0, 0, 1, 0x86, 0xa2), Buffer.from(`"${TEXT}"`)])],
  ] as const) {
    it(`limits ${type} in a gateway`, async () => {
      const gateway = createGateway(client, { services: [Texts], logger: silentLogger });
      const init = { method: 'POST', headers: { 'content-type': type }, body };
      const post = async () => (await gateway(new Request(`http://localhost/texts/${method}`, init))).text();
      expect(await post()).to.include(String(TEXT.length));
      isFull = (budget) => budget === client.buffers?.heap;
      expect(await post()).to.include('the gateway is out of memory');
    });
  }
});
