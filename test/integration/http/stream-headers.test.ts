import { expect } from 'chai';
import { createClient } from '../../../src/http/browser/index.js';
import { createGateway } from '../../../src/http/index.js';
import {
  Cluster,
  type ClusterClient,
  defineService,
  implement,
  serverStream,
  silentLogger,
} from '../../../src/index.js';
import { all, failure } from './support.js';

interface Plan {
  readonly header: string;
  /** The number of messages that precede the header. */
  readonly after: number;
  readonly count: number;
}

const Feed = defineService('feed', { read: serverStream<Plan, number>({ idempotent: true }) });

describe('the reply headers of a server stream', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    const feed = implement(Feed, {
      *read({ header, after, count }, context) {
        for (let n = 0; n < after; n++) yield n;
        context.setHeader(header, 'a=secret');
        for (let n = after; n < count; n++) yield n;
      },
    });
    cluster = await Cluster.local({ workers: 1, services: [feed], logger: silentLogger });
    client = await cluster.client();
  });
  after(() => cluster.close());

  function gateway(responseHeaders: string[]) {
    return createGateway(client, { services: [Feed], responseHeaders, logger: silentLogger });
  }

  function browser(responseHeaders: string[]) {
    const serve = gateway(responseHeaders);
    return createClient({ url: 'http://localhost', fetch: (url, init) => serve(new Request(url, init)) }).service(Feed);
  }

  for (const count of [0, 2]) {
    it(`fail a stream of ${count} messages through the gateway if they include a cookie`, async () => {
      const plan = { header: 'Set-Cookie', after: 0, count };
      const error = await failure(browser(['set-cookie']).read(plan)[Symbol.asyncIterator]().next());
      expect(error).to.include({ reason: 'OUTPUT_INVALID' });
      expect(String(error)).to.include('cannot set cookies');

      const url = `http://localhost/feed/read?message=${JSON.stringify(plan)}`;
      const response = await gateway(['set-cookie'])(new Request(url, { headers: { accept: 'text/event-stream' } }));
      expect(await response.text())
        .to.match(/^:\n\nevent: end\n.*cannot set cookies/)
        .and.not.include('secret');
    });
  }

  it('may include a cookie that the gateway does not forward', async () => {
    expect(await all(browser([]).read({ header: 'set-cookie', after: 0, count: 2 }))).to.deep.equal([0, 1]);
  });

  for (const [when, count] of [
    ['between its messages', 2],
    ['after its last message', 1],
  ] as const) {
    it(`fail the stream if its handler sets one ${when}`, async () => {
      const plan = { header: 'x-total', after: 1, count };
      const error = await failure(all(client.service(Feed).read(plan)));
      expect(error).to.include({ reason: 'OUTPUT_INVALID' });
      expect(String(error)).to.include('x-total');
      expect(await failure(all(browser(['x-total']).read(plan)))).to.include({ reason: 'OUTPUT_INVALID' });
    });
  }
});
