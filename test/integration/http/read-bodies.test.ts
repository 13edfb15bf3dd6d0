import { expect } from 'chai';
import { createGateway, type FetchHandler, type GatewayOptions, toNodeListener } from '../../../src/http/index.js';
import { silentLogger } from '../../../src/index.js';
import { until } from '../cluster/support.js';
import { all, post, Site, Web } from './support.js';

const BYTES = { 'content-type': 'application/octet-stream' };

describe('the body of a request to the gateway', () => {
  const site = new Site();
  before(() => site.start());
  after(() => site.close());

  function gateway(authenticate?: GatewayOptions['authenticate']): FetchHandler {
    return createGateway(site.client, { services: [Web], jobs: ['test.web.echo'], logger: silentLogger, authenticate });
  }

  for (const [name, method, headers] of [
    ['a unary call', 'echo', { 'content-type': 'application/json' }],
    ['a job', 'echo', { 'content-type': 'application/json', prefer: 'respond-async' }],
    ['an upload of bytes', 'collect', BYTES],
    ['an upload of lines', 'collect', { 'content-type': 'application/x-ndjson' }],
    ['an upload of envelopes', 'collect', { 'content-type': 'application/connect+json' }],
  ] as const) {
    const url = `http://localhost/test.web/${method}`;

    it(`does not count as empty in ${name} if authenticate has read it`, async () => {
      const serve = gateway(async ({ body }) => `user of ${(await all(body!)).length} chunks`);
      const response = await serve(new Request(url, { method: 'POST', headers, body: '1' }));
      expect(await response.text()).to.include('middleware or authenticate has read its body');
      expect(site.completed).to.equal(0);
    });

    it(`does not count as complete in ${name} if a framework has cut it`, async () => {
      const init = { method: 'POST', headers: { ...headers, 'content-length': '9' }, body: '' };
      const response = await gateway()(new Request(url, init));
      expect(await response.text()).to.include('middleware has left 0 of its 9 bytes');
      expect(site.completed).to.equal(0);
    });
  }

  it('reaches both the handler and the data listener of a middleware, while authenticate takes its time', async () => {
    let countedBytes = 0;
    let isReceived = (): boolean => false;
    const listener = toNodeListener(gateway(() => until(() => isReceived()).then(() => 'user')));
    const url = await site.listen((request, response) => {
      isReceived = () => request.complete;
      request.on('data', (chunk: Buffer) => {
        countedBytes += chunk.length;
      });
      listener(request, response);
    });
    const response = await post(`${url}/test.web/size`, new Blob([new Uint8Array(1_000)]).stream(), BYTES);
    expect([await response.json(), countedBytes]).to.deep.equal([1_000, 1_000]);
  });
});
