import { expect } from 'chai';
import {
  Cluster,
  type ClusterClient,
  clientStream,
  defineService,
  implement,
  type RpcError,
  serverStream,
  unary,
} from '../../../src/index.js';

const Broken = defineService('broken', {
  call: unary<number, string>(),
  list: serverStream<number, number>(),
  sum: clientStream<number, number>(),
});
const fail = () => {
  throw new TypeError('broken');
};

/** The function of the first stack frame that belongs to neither Flotilla nor Node.js. */
async function firstFrame(promise: Promise<unknown>): Promise<string | undefined> {
  const { stack = '' } = (await promise.catch((error: unknown) => error)) as RpcError;
  const frames = stack.split('\n').filter((line) => /^ +at /.test(line));
  return /at (?:async )?(\S+)/.exec(frames.find((line) => !/[\\/]src[\\/]|node:internal/.test(line)) ?? '')?.[1];
}

describe('the stack of an error', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    cluster = await Cluster.local({
      workers: 1,
      services: [implement(Broken, { call: fail, list: fail, sum: fail })],
    });
    client = await cluster.client();
  });

  after(() => cluster.close());

  it('begins at the line that awaits a call of any kind', async () => {
    const broken = client.service(Broken);
    async function buysRope() {
      return await broken.call(1);
    }
    async function readsList() {
      for await (const item of broken.list(1)) expect(item).to.equal(undefined);
    }
    async function sendsSum() {
      return await broken.sum([1]);
    }
    expect(await firstFrame(buysRope())).to.equal('buysRope');
    expect(await firstFrame(readsList())).to.equal('readsList');
    expect(await firstFrame(sendsSum())).to.equal('sendsSum');
  });

  it('includes the line of a metadata request', async () => {
    const late = { timeoutMs: Number.EPSILON };
    async function putsKey() {
      return await client.metadata.put('key', 'value', late);
    }
    async function getsKey() {
      return await client.metadata.get('key', late);
    }
    expect(await firstFrame(putsKey())).to.equal('putsKey');
    expect(await firstFrame(getsKey())).to.equal('getsKey');
  });

  it('includes each caller’s own lines when several callers fail together', async () => {
    const own = await cluster.client({ warmConnections: false });
    const broken = own.service(Broken);
    async function first() {
      return await broken.call(1, { filter: 'role=none' });
    }
    async function second() {
      return await broken.call(1, { filter: 'role=none' });
    }
    expect(await Promise.all([firstFrame(first()), firstFrame(second())])).to.deep.equal(['first', 'second']);
  });
});
