import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { expect } from 'chai';
import { ENVELOPES_TYPE } from '../../../src/http/browser/envelope.js';
import { SERVER_OPTIONS, toNodeListener } from '../../../src/http/index.js';
import { clientStream, defineService, implement, RpcError } from '../../../src/index.js';
import { describeAdapters, Web } from './support.js';

const Picky = defineService('picky', { put: clientStream<Uint8Array, void>() });
const BYTES = 'application/octet-stream';
/** More than the buffers of both sockets hold. */
const BODY = Buffer.alloc(16 * 2 ** 20);

const CONNECTIONS = {
  'keep-alive': 'HTTP/1.1',
  'connection: close': 'HTTP/1.1\r\nconnection: close',
  'HTTP/1.0': 'HTTP/1.0',
};
const REJECTIONS: Record<string, [path: string, type: string, expected: RegExp, header?: string]> = {
  'an unknown user': ['picky/put', BYTES, /^HTTP\S+ 401 /, 'x-anonymous: 1\r\n'],
  'another origin': ['picky/put', BYTES, /^HTTP\S+ 403 /, 'origin: https://other.example\r\n'],
  'an unknown method': ['picky/missing', BYTES, /^HTTP\S+ 404 /],
  'a message that is too large': ['test.web/echo', 'application/json', /^HTTP\S+ 413 /],
  'a wrong content type': ['picky/put', 'text/plain', /^HTTP\S+ 415 /],
  'a handler that fails at the first chunk': ['picky/put', BYTES, /^HTTP\S+ 409 /],
  'an invalid envelope': ['picky/put', ENVELOPES_TYPE, /^HTTP\S+ 200 .*invalid_argument/s],
};

describeAdapters('a rejected upload', (site) => {
  let url: string;

  before(async () => {
    await site.start();
    const picky = implement(Picky, {
      async put(chunks) {
        for await (const _ of chunks) throw new RpcError('ALREADY_EXISTS', 'as requested');
      },
    });
    await site.cluster.addWorker({ services: [picky] });
    url = await site.gateway(
      {
        services: [Web, Picky],
        messageBytesMax: '1MiB',
        authenticate: ({ headers }) => (headers.has('x-anonymous') ? undefined : 'ann'),
      },
      await site.cluster.client(),
    );
  });
  after(() => site.close());

  function begin(target: string, version: string, headers: string): Socket {
    const { port, pathname } = new URL(target);
    const socket = connect({ port: Number(port), host: '127.0.0.1', allowHalfOpen: true });
    socket.write(`POST ${pathname} ${version}\r\nhost: localhost\r\n${headers}\r\n`);
    return socket;
  }

  const lengthOf = (type: string, bytes: number) => `content-type: ${type}\r\ncontent-length: ${bytes}\r\n`;

  for (const [connection, version] of Object.entries(CONNECTIONS)) {
    for (const [cause, [path, type, expected, header = '']] of Object.entries(REJECTIONS)) {
      it(`reports ${cause} to a client that sends everything first, with ${connection}`, async () => {
        const socket = begin(`${url}/${path}`, version, header + lengthOf(type, BODY.length));
        await new Promise((resolve, reject) => socket.on('error', reject).write(BODY, resolve));
        let response = '';
        for await (const chunk of socket) {
          response += chunk;
          if (expected.test(response)) break;
        }
        expect(response).to.match(expected);
      });
    }
  }

  it('ends its response for a proxy that stops sending, although the body is incomplete', async () => {
    const socket = begin(`${url}/picky/missing`, 'HTTP/1.0', lengthOf(BYTES, BODY.length));
    await once(socket.resume(), 'end');
    // The server is still reading.
    await new Promise((resolve, reject) => socket.on('error', reject).write(BODY, resolve));
    expect(socket.errored).to.equal(null);
    socket.destroy();
  });

  it('closes the connection when the body has arrived, although the client leaves it open', async () => {
    const listener = toNodeListener(async () => new Response(null, { status: 401 }));
    const closed = Promise.withResolvers<boolean>();
    const target = await site.listen((request, response) => {
      request.socket.once('close', () => closed.resolve(request.complete));
      listener(request, response);
    });
    const socket = begin(target, 'HTTP/1.0', lengthOf(BYTES, BODY.length));
    socket.write(BODY);
    expect(await closed.promise).to.equal(true);
    socket.destroy();
  });

  it('gets its status with the largest headers that nginx forwards', async () => {
    const listener = toNodeListener(async () => new Response(null, { status: 401 }));
    await using server = createServer(SERVER_OPTIONS, listener).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const cookies = `cookie: ${'x'.repeat(8_100)}\r\n`.repeat(4);
    const { port } = server.address() as AddressInfo;
    const socket = begin(`http://127.0.0.1:${port}`, 'HTTP/1.0', cookies + lengthOf(BYTES, BODY.length));
    await new Promise((resolve, reject) => socket.on('error', reject).write(BODY, resolve));
    expect((await socket.toArray()).join('')).to.match(/^HTTP\S+ 401 /);
  });

  it('is not discarded for ever', async () => {
    const endless = async (version: string): Promise<void> => {
      const socket = begin(`${url}/picky/missing`, version, lengthOf(BYTES, 2 ** 40));
      const sending = setInterval(() => socket.write('more'), 20);
      const [error] = await once(socket, 'error');
      clearInterval(sending);
      expect(error.code).to.be.oneOf(['EPIPE', 'ECONNRESET']);
    };
    await Promise.all(Object.values(CONNECTIONS).map(endless));
  });
});
