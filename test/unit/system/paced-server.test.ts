import { createServer, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { expect } from 'chai';
import { paceServer } from '../../../src/system/index.js';

/** A connection within the process. */
class Client extends Duplex {
  received = '';
  override readonly allowHalfOpen = true;
  setTimeout(): this {
    return this;
  }
  override _read(): void {}
  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.received += chunk.toString('latin1');
    done();
  }
}

describe('an HTTP server whose clients pipeline many requests', () => {
  const request = 'GET / HTTP/1.1\r\nhost: a\r\n\r\n';
  let server: Server;
  let begun: ServerResponse[];

  beforeEach(() => {
    begun = [];
    server = createServer((_request, response) => begun.push(response));
    paceServer(server);
  });

  const connect = (): Client => {
    const client = new Client();
    server.emit('connection', client as unknown as Socket);
    return client;
  };
  const until = async (holds: () => boolean): Promise<void> => {
    while (!holds()) await new Promise((resolve) => setImmediate(resolve));
  };

  it('serves clients that limit their outstanding requests', async () => {
    const client = connect();
    client.push(request.repeat(5));
    await until(() => begun.length === 5);
    for (const response of begun) response.end('yes');
    await until(() => client.received.split('yes').length === 6);
    client.push(request);
    await until(() => begun.length === 6);
  });

  it('closes the connections of clients that do not, and starts only a small share of their requests', async () => {
    const client = connect();
    client.push(request.repeat(10_000));
    await until(() => client.destroyed);
    expect(begun.length).to.be.within(10, 250);
  });
});
