import { expect } from 'chai';
import { createClient } from '../../../src/http/browser/index.js';
import { createGateway } from '../../../src/http/index.js';
import {
  bidiStream,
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
import { failureOf } from '../rpc/world.js';

const upload = clientStream<unknown, number>();
const session = bidiStream<unknown, unknown>();
const Served = defineService('files', {
  titled: withRequest(upload, unchecked()),
  plain: upload,
  echo: withRequest(session, unchecked()),
});
const Opposite = defineService('files', { titled: upload, plain: withRequest(upload, unchecked()), echo: session });
const INPUTS = [[], ['a', 'b'], [[1], [2]], [{ id: 1, note: 'x' }, { id: 2 }], [{ id: 1 }], [Buffer.alloc(10)]];
const REJECTED = { reason: 'INPUT_INVALID', maybeExecuted: false };

describe('a caller and a worker that disagree about a request', () => {
  let cluster: Cluster;
  let client: ClusterClient;
  before(async () => {
    const files = implement(Served, {
      titled: async ({ messages }) => (await all(messages)).length,
      plain: async (messages) => (await all(messages)).length,
      echo: ({ messages }) => messages,
    });
    cluster = await Cluster.local({ workers: 1, services: [files], logger: silentLogger });
    client = await cluster.client();
  });
  after(() => cluster.close());

  it('fail the call before its handler starts, whatever the messages are', async () => {
    const { titled, plain, echo } = client.service(Opposite);
    for (const messages of INPUTS) {
      expect(await errorOf(titled(messages))).to.include(REJECTED);
      expect(await errorOf(all(echo(messages)))).to.include(REJECTED);
      expect(await errorOf(plain({ request: {}, messages }))).to.include(REJECTED);
    }
  });

  it('agree if an interceptor adds the request', async () => {
    const adding = await cluster.client({
      interceptors: [(next) => (call) => next({ ...call, input: { request: {}, messages: call.input } })],
    });
    expect(await adding.service(Opposite).titled([1, 2])).to.equal(2);
  });

  it('do not include a caller by name, whose first message is the request', async () => {
    expect(await client.clientStream({ name: 'files.titled', definition: upload }, [1, 2, 3])).to.equal(2);
    expect(await client.clientStream({ name: 'files.plain', definition: upload }, [1, 2, 3])).to.equal(3);
  });

  for (const [exposed, services] of Object.entries({ name: ['files.*'], definition: [Served] })) {
    const gateway = () => createGateway(client, { services, logger: silentLogger });

    it(`fail the call of a browser, at a gateway that exposes the method by ${exposed}`, async () => {
      const browser = createClient({
        url: 'http://localhost',
        fetch: (url, init) => gateway()(new Request(url, init)),
      });
      const [opposite, matching] = [browser.service(Opposite), browser.service(Served)];
      for (const messages of INPUTS) {
        expect(String(await failureOf(opposite.titled(messages)))).to.include('needs a request');
        expect(String(await failureOf(opposite.plain({ request: {}, messages })))).to.include('takes no request');
        expect(await matching.titled({ request: {}, messages })).to.equal(messages.length);
        expect(await matching.plain(messages)).to.equal(messages.length);
      }
    });

    it(`fail a raw upload, at a gateway that exposes the method by ${exposed}`, async () => {
      const init = { method: 'POST', body: 'abc', headers: { 'content-type': 'application/octet-stream' } };
      const post = async (path: string) =>
        (await gateway()(new Request(`http://localhost/files/${path}`, init))).text();
      expect(await post('titled')).to.include('needs a request');
      expect(await post('plain?flotilla-request=1')).to.include('takes no request');
      expect([await post('titled?flotilla-request=1'), await post('plain')]).to.deep.equal(['1', '1']);
    });
  }
});
