import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { until } from '../cluster/support.js';
import { describeAdapters, failure, post } from './support.js';

const LINES = { 'content-type': 'application/x-ndjson' };

describeAdapters("the request that the gateway's hooks get", (site) => {
  before(() => site.start());
  after(() => site.close());

  it('is one real Request, with the method, URL and headers', async () => {
    const seen: Request[] = [];
    const url = await site.gateway({
      authenticate: (given) => String(seen.push(given)),
      fairnessKey: (given) => String(seen.push(given)),
    });
    await post(`${url}/test.web/echo?a=1`, '{}', { 'X-Tenant': 'acme' });
    expect(seen[1]).to.equal(seen[0]);
    const copy = new Request(seen[0]!, { body: 'other' });
    expect([copy.method, copy.url, copy.headers.get('X-Tenant')]).to.eql(['POST', `${url}/test.web/echo?a=1`, 'acme']);
  });

  it('leaves the whole body to the handler if authenticate reads a clone', async () => {
    const read: string[] = [];
    const url = await site.gateway({ authenticate: async (given) => String(read.push(await given.clone().text())) });
    const text = JSON.stringify('ä'.repeat(200_000));
    expect(await (await post(`${url}/test.web/echo`, text)).text()).to.equal(text);
    expect(await (await post(`${url}/test.web/collect`, '1\n2', LINES)).json()).to.eql({ items: [1, 2] });
    expect(read).to.eql([text, '1\n2']);
  });

  it('leaves the whole body to the handler if authenticate clones it without reading', async () => {
    const url = await site.gateway({ authenticate: (given) => given.clone().method });
    expect(await (await post(`${url}/test.web/echo`, '7')).json()).to.equal(7);
  });

  it('fails the call if authenticate has read the body', async () => {
    const url = await site.gateway({ authenticate: (given) => given.text() });
    expect(await (await post(`${url}/test.web/echo`, '7')).text()).to.include('authenticate has read its body');
  });

  it('reports that no handler has run if authenticate throws', async () => {
    const nested = RpcError.of('CONNECTION_LOST', 'no reply', { maybeExecuted: true });
    for (const error of [new Error('no database'), nested]) {
      const url = await site.gateway({ authenticate: () => Promise.reject(error) });
      const response = await post(`${url}/test.web/echo`, '7');
      expect(await response.json()).to.nested.include({ 'flotilla.maybeExecuted': false });
    }
  });

  it('gives a hook no part of an upload that the gateway is reading', async () => {
    let kept: Request | undefined;
    const url = await site.gateway({
      authenticate(given) {
        kept = given;
        return 'ann';
      },
    });
    site.calls.length = 0;
    const upload = request(`${url}/test.web/collect`, { method: 'POST', headers: LINES });
    upload.write('1\n');
    await until(() => site.calls.length > 0);
    expect(await failure(kept!.text())).to.be.instanceOf(TypeError);
    const [response] = (await once(upload.end('2\n'), 'response')) as [IncomingMessage];
    expect((await response.toArray()).join('')).to.equal('{"items":[1,2]}');
  });

  for (const [method, path, body] of [
    ['POST', 'echo', 'other'],
    ['GET', 'count', null],
  ] as const) {
    it(`aborts the signal of a ${method} and of its copy when the client disconnects`, async () => {
      const seen: Request[] = [];
      const url = await site.gateway({
        authenticate(given) {
          seen.push(given, new Request(given, { body }));
          return new Promise(() => undefined);
        },
      });
      const headers = { 'content-type': 'application/json', accept: 'text/event-stream' };
      const sent = request(`${url}/test.web/${path}`, { method, headers }).on('error', () => undefined);
      sent.end();
      await until(() => seen.length > 0);
      expect(seen.map(({ signal }) => signal.aborted)).to.eql([false, false]);
      sent.destroy();
      await until(() => seen[0]!.signal.aborted);
      expect(seen.map(({ signal }) => signal.aborted)).to.eql([true, true]);
    });
  }
});
