import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect } from 'chai';
import { createGateway, type FetchHandler, toNodeListener } from '../../../src/http/index.js';
import { Cluster, defineService, implement, RpcError, silentLogger, unary } from '../../../src/index.js';
import { post, Site } from './support.js';

const Replies = defineService('replies', { send: unary<{ name: string; values: string[]; fails?: boolean }, void>() });

describe("a handler's headers behind toNodeListener", () => {
  const site = new Site();
  let gateway: FetchHandler;

  before(async () => {
    const replies = implement(Replies, {
      send({ name, values, fails }, context) {
        for (const value of values) context.setHeader(name, value);
        if (fails === true) throw new RpcError('ABORTED', 'as requested');
      },
    });
    site.cluster = await Cluster.local({ workers: 1, services: [replies], logger: silentLogger });
    const responseHeaders = ['set-cookie', 'content-disposition'];
    gateway = createGateway(await site.cluster.client(), { services: [Replies], responseHeaders });
  });
  after(() => site.close());

  it('lose the white space around their values, which HTTP/2 forbids', async () => {
    await using server = createServer(toNodeListener(gateway)).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const sent = session.request({ ':method': 'POST', ':path': '/replies/send', 'content-type': 'application/json' });
    sent.end(JSON.stringify({ name: 'set-cookie', values: ['a=1; ', '\tb=2', 'c=\xa0'] }));
    const [headers] = await once(sent, 'response').finally(() => session.destroy());
    expect(headers['set-cookie']).to.eql(['a=1;', 'b=2', 'c=\xa0']);
  });

  it('keep the Latin-1 characters of content-disposition, in a reply and in an error', async () => {
    const url = await site.listen(toNodeListener(gateway));
    const value = `attachment; filename="é.txt"; filename*=UTF-8''%C3%A9.txt`;
    for (const fails of [false, true]) {
      const body = JSON.stringify({ name: 'content-disposition', values: [value], fails });
      const response = await post(`${url}/replies/send`, body);
      expect(response.headers.get('content-disposition')).to.equal(value);
    }
  });
});
