import { AsyncLocalStorage } from 'node:async_hooks';
import { connect } from 'node:net';
import { expect } from 'chai';
import { createGateway } from '../../../src/http/index.js';
import { silentLogger } from '../../../src/index.js';
import { Site, Web } from './support.js';

describe('a request to the gateway', () => {
  const site = new Site();
  before(() => site.start());
  after(() => site.close());

  it('keeps what authenticate stores with enterWith from the next request on its connection', async () => {
    const users = new AsyncLocalStorage<string>();
    const inherited: unknown[] = [];
    const own: unknown[] = [];
    const url = await site.gateway({
      authenticate() {
        users.enterWith(`user ${inherited.push(users.getStore())}`);
        return 'user';
      },
      fairnessKey: () => void own.push(users.getStore()),
    });
    const head = 'POST /test.web/echo HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n';
    const socket = connect(Number(new URL(url).port), '127.0.0.1');
    socket.write(`${head}\r\n${head}connection: close\r\n\r\n`);
    await socket.toArray();
    users.disable();
    expect(inherited).to.deep.equal([undefined, undefined]);
    expect(own).to.deep.equal(['user 1', 'user 2']);
  });

  for (const [ending, status] of [
    ['its deadline', 504],
    ['a disconnect', 499],
    ['an invalid line', 400],
  ] as const) {
    it(`returns its quiet body to the server after ${ending}, without cancelling it`, async () => {
      const left = new AbortController();
      let isCancelled = false;
      const body = new ReadableStream(
        {
          pull(controller) {
            if (ending === 'a disconnect') left.abort();
            if (ending === 'an invalid line') controller.enqueue(Buffer.from('x\n'));
          },
          cancel() {
            isCancelled = true;
          },
        },
        { highWaterMark: 0 },
      );
      const headers = new Headers({ 'content-type': 'application/x-ndjson' });
      if (ending === 'its deadline') headers.set('connect-timeout-ms', '50');
      const init = { method: 'POST', headers, body, signal: left.signal, duplex: 'half' } as const;
      const gateway = createGateway(site.client, { services: [Web], logger: silentLogger });
      const response = await gateway(new Request('http://localhost/test.web/collect', init));
      expect(response.status).to.equal(status);
      expect({ isLocked: body.locked, isCancelled }).to.deep.equal({ isLocked: false, isCancelled: false });
      expect(site.completed).to.equal(0);
    });
  }
});
