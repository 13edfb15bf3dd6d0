import { expect } from 'chai';
import { type ClientInterceptor, Cluster, clientStream, reopenable, silentLogger } from '../../../src/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { Albums, albums } from './albums.js';

const UNROUTABLE = { filter: 'zone=none', timeoutMs: 50 };

async function* chunksOf(input: unknown = [Buffer.from('abc')]): AsyncGenerator<Uint8Array> {
  yield* input as AsyncIterable<Uint8Array>;
}

const wrap: ClientInterceptor = (next) => (call) => next({ ...call, input: chunksOf(call.input) });
const retry: ClientInterceptor = (next) => (call) =>
  Promise.resolve(next(call)).catch(() => next({ ...call, options: {} }));

describe('the retry of an upload whose input an interceptor wraps', () => {
  let cluster: Cluster;
  before(async () => {
    cluster = await Cluster.local({ workers: 1, services: [albums], logger: silentLogger });
  });
  after(() => cluster.close());

  it('rejects a used-up input if only the workers declare the buffer', async () => {
    const client = await cluster.client({ interceptors: [wrap] });
    const byName = { name: 'albums.buffered', definition: clientStream() };
    const input = chunksOf();
    await errorOf(client.clientStream(byName, input, UNROUTABLE));
    expect((await errorOf(client.clientStream(byName, input))).reason).to.equal('INPUT_INVALID');
  });

  it('rejects a used-up input from an outer interceptor', async () => {
    const client = await cluster.client({ interceptors: [retry, wrap] });
    expect((await errorOf(client.service(Albums).buffered(chunksOf(), UNROUTABLE))).reason).to.equal('INPUT_INVALID');
  });

  it('sends an input that is reopenable', async () => {
    const service = (await cluster.client({ interceptors: [retry, wrap] })).service(Albums);
    const input = reopenable(() => chunksOf());
    expect(await service.buffered(input, UNROUTABLE)).to.equal('abc');
    expect(await service.plain(input, UNROUTABLE)).to.equal('abc');
  });
});
