import { Readable } from 'node:stream';
import { expect } from 'chai';
import * as v from 'valibot';
import { createGateway } from '../../../src/http/index.js';
import {
  Cluster,
  type ClusterClient,
  clientStream,
  defineService,
  implement,
  silentLogger,
  unchecked,
  withRequest,
} from '../../../src/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { all } from '../http/support.js';

const upload = clientStream<unknown, number>();
const Current = defineService('files', {
  any: withRequest(upload, unchecked()),
  optional: withRequest(upload, v.object({ album: v.optional(v.string()) })),
  keyed: withRequest(upload, v.instance(Uint8Array)),
});
const Earlier = defineService('files', { any: upload, optional: upload, keyed: upload });
const CHUNK = Buffer.alloc(10);

const count = async ({ messages }: { messages: AsyncIterable<unknown> }) => (await all(messages)).length;

describe('a caller that knows of no request', () => {
  let cluster: Cluster;
  let client: ClusterClient;
  before(async () => {
    const services = [implement(Current, { any: count, optional: count, keyed: count })];
    cluster = await Cluster.local({ workers: 1, services, logger: silentLogger });
    client = await cluster.client();
  });
  after(() => cluster.close());

  it('is rejected before the handler starts if its first chunk would be taken for the request', async () => {
    const { any, optional } = client.service(Earlier);
    for (const call of [any, optional]) {
      const error = await errorOf(call([CHUNK]));
      expect(error).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
      expect(error.message).to.include('needs a request');
    }
  });

  it('is rejected if the chunks of its stream are text', async () => {
    const text = Readable.from([CHUNK], { objectMode: false }).setEncoding('utf8');
    expect((await errorOf(client.service(Earlier).any(text))).message).to.include('needs a request');
  });

  it('fails if its first row would be taken for the request', async () => {
    const error = await errorOf(client.service(Earlier).any([{ id: 1 }, { id: 2 }]));
    expect(error).to.include({ reason: 'INPUT_INVALID', maybeExecuted: true });
  });

  it('may send the request as its first message', async () => {
    const { any, keyed } = client.service(Earlier);
    expect(await any([{ album: 'a' }, CHUNK, CHUNK])).to.equal(2);
    expect(await any([{ table: 'a' }, { id: 1 }, { id: 2 }])).to.equal(2);
    expect(
      await any([
        { type: 'name', data: 'a' },
        { type: 'chunk', data: CHUNK },
      ]),
    ).to.equal(1);
    expect(await any(Readable.from(['notes.txt', 'a', 'b']))).to.equal(2);
    expect(await any(['notes.txt', 'a', 'b'])).to.equal(2);
    expect(await keyed([CHUNK, CHUNK, CHUNK])).to.equal(2);
    expect(await client.clientStream({ name: 'files.any', definition: upload }, [1, 2, 3])).to.equal(2);
  });

  it('may get a request from an interceptor', async () => {
    const adding = await cluster.client({
      interceptors: [(next) => (call) => next({ ...call, input: { request: CHUNK, messages: call.input } })],
    });
    expect(await adding.service(Earlier).any([CHUNK, CHUNK])).to.equal(2);
  });

  it('is rejected with a binary body by a gateway that exposes the method by name', async () => {
    const gateway = createGateway(client, { services: ['files.*'], logger: silentLogger });
    const init = { method: 'POST', body: CHUNK, headers: { 'content-type': 'application/octet-stream' } };
    const rejected = await gateway(new Request('http://localhost/files/any', init));
    expect(rejected.status).to.equal(400);
    expect(await rejected.text()).to.include('needs a request');
    expect(await (await gateway(new Request('http://localhost/files/any?flotilla-request=1', init))).json()).to.equal(
      1,
    );
  });
});
