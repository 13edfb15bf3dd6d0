import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { serverNameOf } from '../../../../src/base/index.js';
import { type Addon, loadAddon } from '../../../../src/transport/quic/addon.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import {
  type NativeConnection,
  type NativeSettings,
  READABLE_NONE,
  READABLE_UNKNOWN,
} from '../../../../src/transport/quic/native.js';
import { skip } from '../../../support/skip.js';
import { closeEndpoints, connect, echo, endpoint, listenEcho, pemFor, until } from './support.js';

const run = promisify(execFile);
const file = loadAddon().file ?? expect.fail('these tests need the addon: npm run build:engine');
const addon: Addon = createRequire(import.meta.url)(file);
const ADDON = { engine: 'addon', handshakeTimeoutMs: 60_000, idleTimeoutMs: 180_000 } as const;
const SETTINGS: NativeSettings = {
  ...(await pemFor('worker', 'w1')),
  verifiesPeer: true,
  signatureAlgorithms: 'ecdsa_secp256r1_sha256',
  alpn: 'test',
  earlyData: true,
  congestionControl: 'cubic',
  idleTimeoutMs: 180_000,
  packetBytes: 1_350,
  connectionWindowBytes: 100_000,
  streamWindowBytes: 100_000,
  streamsMax: 10,
  datagramQueueLength: 4,
};

function pass(from: number, to: number): void {
  const datagram = Buffer.alloc(1_350);
  for (let size = addon.send(from, datagram, 1_350); size > 0; size = addon.send(from, datagram, 1_350)) {
    addon.recv(to, datagram.subarray(0, size), size);
  }
}

/** The handles of two connections whose handshake is complete. */
function connected() {
  const config = new addon.Config(SETTINGS);
  const [client, server] = [config.connect(serverNameOf('worker'), randomBytes(20)), config.accept(randomBytes(20))];
  for (let round = 0; round < 3; round += 1) {
    pass(client, server);
    pass(server, client);
  }
  expect([addon.isEstablished(client), addon.isEstablished(server)]).to.deep.equal([true, true]);
  return { config, client, server };
}

function detached(): Buffer {
  const buffer = Buffer.from(new ArrayBuffer(2_000));
  structuredClone(buffer.buffer, { transfer: [buffer.buffer as ArrayBuffer] });
  return buffer;
}

/** The functions of a connection that take more than its handle, with valid arguments. */
const ARGUMENTS: Readonly<Record<string, readonly unknown[]>> = {
  recv: [Buffer.alloc(100), 100],
  send: [Buffer.alloc(1_350), 1_350],
  close: [0, Buffer.from('reason')],
  setSession: [Buffer.alloc(100)],
  streamSend: [0, Buffer.alloc(1), false],
  streamEnd: [0],
  streamRecv: [0, Buffer.alloc(1)],
  streamCapacity: [0],
  streamReadable: [0],
  streamFinished: [0],
  streamPriority: [0, 1, true],
  streamShutdown: [0, true, 0],
  dgramSend: [Buffer.alloc(1)],
};
const CALLS = Object.keys(addon).filter((name) => !['INTERFACE', 'Config', 'retry', 'connectionCount'].includes(name));
const WRONG = [undefined, null, 'text', {}, [1], 1n, Symbol('wrong'), new Float64Array(9), new ArrayBuffer(9)];
const WRONG_NUMBERS = [-1, 0.5, Number.NaN, Number.POSITIVE_INFINITY, 2 ** 62];

function call(name: string, ...given: readonly unknown[]): unknown {
  return Reflect.apply(addon[name as 'free'], undefined, given);
}

describe('the addon, when it is misused,', () => {
  it('rejects a wrong type or range in every argument, and the connection still works', () => {
    const { client, server } = connected();
    expect(CALLS).to.include.members(Object.keys(ARGUMENTS));
    for (const name of CALLS) {
      const valid = [client, ...(ARGUMENTS[name] ?? [])];
      for (const [at, right] of valid.entries()) {
        for (const wrong of [...WRONG, ...WRONG_NUMBERS, typeof right === 'boolean' ? 1 : true]) {
          const given = valid.map((each, index) => (index === at ? wrong : each));
          expect(() => call(name, ...given), `argument ${at} of ${name}: ${String(wrong)}`).to.throw(Error);
        }
      }
    }
    expect(addon.streamSend(client, 0, Buffer.from('hello'), true)).to.equal(5);
    pass(client, server);
    expect(addon.streamRecv(server, 0, Buffer.alloc(100))).to.equal(2 * 5 + 1);
  });

  it('rejects a segment size of 0', () => {
    const { client } = connected();
    for (const name of ['recv', 'send']) expect(() => call(name, client, Buffer.alloc(9), 0), name).to.throw('is 0');
  });

  it('rejects detached buffers', () => {
    const { client } = connected();
    for (const name of ['recv', 'send', 'streamSend', 'streamRecv', 'dgramSend']) {
      const given = (ARGUMENTS[name] ?? []).map((each) => (each instanceof Buffer ? detached() : each));
      expect(() => call(name, client, ...given), name).to.throw('empty or detached');
    }
  });

  it('rejects every call after free, also when other connections were made since', () => {
    const { client } = connected();
    addon.free(client);
    addon.free(client);
    connected();
    for (const name of CALLS.filter((each) => each !== 'free')) {
      expect(() => call(name, client, ...(ARGUMENTS[name] ?? [])), name).to.throw('was freed');
    }
  });

  it('survives every call before the handshake and after a close, without a panic', () => {
    const { config, client, server } = connected();
    addon.close(client, 7, Buffer.from('bye'));
    pass(client, server);
    expect(addon.peerError(server)).to.deep.equal({ isApp: true, errorCode: 7, reason: 'bye' });
    for (const name of CALLS.filter((each) => each !== 'free')) {
      for (const handle of [client, server, config.connect('name', randomBytes(20)), config.accept(randomBytes(20))]) {
        try {
          call(name, handle, ...(ARGUMENTS[name] ?? []));
        } catch (error) {
          expect((error as Error).message, `the error of ${name}`).to.match(/^[A-Z][A-Za-z]+(\(\d+\))?$/);
        }
      }
    }
  });

  it('rejects a session after the handshake has begun, for which BoringSSL would abort the process', () => {
    const { config, client } = connected();
    const session = addon.session(client) ?? expect.fail('no session');
    const next = config.connect(serverNameOf('worker'), randomBytes(20));
    addon.setSession(next, session);
    addon.send(next, Buffer.alloc(1_350), 1_350);
    for (const handle of [client, next]) expect(() => addon.setSession(handle, session)).to.throw('InvalidState');
  });

  it('rejects invalid settings, keys and ids', async () => {
    const { key } = await pemFor('worker', 'w2');
    const wrongSettings = [{ key }, { key: '' }, { cert: '' }, { alpn: '' }, { congestionControl: 'vegas' }];
    for (const wrong of [...wrongSettings, { packetBytes: 2 ** 16 }, { streamsMax: -1 }, { ca: undefined }]) {
      expect(() => new addon.Config({ ...SETTINGS, ...wrong } as never), Object.keys(wrong)[0]).to.throw(Error);
    }
    const config = new addon.Config(SETTINGS);
    const id = randomBytes(20);
    expect(() => config.setTicketKey(randomBytes(47))).to.throw('48 bytes');
    expect(() => config.connect('name', randomBytes(21))).to.throw('at most 20 bytes');
    expect(() => config.connect('', id)).to.throw('server name');
    expect(() => config.accept(id, undefined, randomBytes(15))).to.throw('16 bytes');
    expect(() => config.accept.call({}, id)).to.throw(Error);
    expect(() => addon.retry(id, id, id, randomBytes(2_000))).to.throw('BufferTooShort');
  });
});

describe('the addon', () => {
  it('segments a buffer into datagrams, for sending and for receiving', () => {
    const { client, server } = connected();
    const [data, out, read] = [randomBytes(5_000), Buffer.alloc(12_000), Buffer.alloc(6_000)];
    addon.streamSend(client, 0, data, true);
    for (let size = addon.send(client, out, 1_200); size > 0; size = addon.send(client, out, 1_200)) {
      for (let at = 0; at < size;) at += addon.recv(server, out.subarray(at, size), 1_200) >>> 2;
    }
    expect(addon.streamRecv(server, 0, read)).to.equal(2 * data.length + 1);
    expect(read.subarray(0, data.length).equals(data)).to.equal(true);
  });

  it('names a readable stream only if it is the only one', () => {
    const { client, server } = connected();
    const found = [addon.soleReadable(server)];
    for (const id of [4, 0]) {
      addon.streamSend(client, id, Buffer.alloc(1), false);
      pass(client, server);
      found.push(addon.soleReadable(server));
    }
    expect(found).to.deep.equal([READABLE_NONE, 4, READABLE_UNKNOWN]);
  });
});

describe('the binary of the addon', () => {
  it('exports only its entry point, so that BoringSSL and the OpenSSL of Node.js stay apart', async function () {
    if (process.platform !== 'linux') skip(this, 'the test reads an ELF file');
    const { stdout } = await run('readelf', ['--dyn-syms', '--wide', file]);
    const defined = stdout.split('\n').filter((line) => / (GLOBAL|WEAK) /.test(line) && !line.includes(' UND '));
    expect(defined.map((line) => line.split(' ').at(-1))).to.deep.equal(['napi_register_module_v1']);
  });

  it('works in worker threads that end or are terminated, in a process whose main thread never loads it', async () => {
    const inThread = `
      const { parentPort, workerData } = require('node:worker_threads');
      import(${JSON.stringify(new URL('./support.js', import.meta.url).href)}).then(async (support) => {
        const transport = ${JSON.stringify(ADDON)};
        const server = await support.endpoint('worker', 'w1', { transport });
        support.listenEcho(server);
        const client = await support.endpoint('client', 'c1', { transport });
        const connection = await support.connect(client, server).open();
        const answer = await support.echo(connection, server.engine);
        parentPort.postMessage(answer);
        if (workerData === 'ends') return support.closeEndpoints();
        for (;;) connection.native.timeout();
      });`;
    const inProcess = `
      const { Worker } = require('node:worker_threads');
      const thread = (workerData) => new Promise((resolve) => {
        const worker = new Worker(${JSON.stringify(inThread)}, { eval: true, workerData }).on('exit', resolve);
        worker.on('message', (text) => { console.log(text); if (workerData !== 'ends') worker.terminate(); });
      });
      thread('ends').then(() => Promise.all([thread('ends'), thread('is terminated')]));`;
    const { stdout } = await run(process.execPath, ['--eval', inProcess]);
    expect(stdout).to.equal('addon\n'.repeat(3));
  });
});

describe('a connection on the addon', () => {
  afterEach(closeEndpoints);

  it('is freed when it has ended, without a garbage collection', async () => {
    const before = addon.connectionCount();
    const server = await endpoint('worker', 'w1', { transport: ADDON });
    listenEcho(server);
    const connection = await connect(await endpoint('client', 'c1', { transport: ADDON }), server).open();
    const native = (connection as QuicConnection).native as NativeConnection;
    await echo(connection, 'hello');
    expect(addon.connectionCount()).to.be.above(before);
    connection.close(0, '');
    await until('both sides to be freed', () => addon.connectionCount() <= before);
    expect(() => native.isClosed()).to.throw('was freed');
  });

  it('acknowledges immediately while BBR has more to send than the path carries', async () => {
    const config = new addon.Config({ ...SETTINGS, congestionControl: 'bbr' });
    const [client, server] = [config.connect(serverNameOf('worker'), randomBytes(20)), config.accept(randomBytes(20))];
    for (let round = 0; round < 3; round += 1) {
      pass(client, server);
      // The round trip of the path, over which a pacer would spread the window.
      await sleep(100);
      pass(server, client);
    }
    addon.streamSend(client, 0, Buffer.alloc(100_000), false);
    while (addon.send(client, Buffer.alloc(1_350), 1_350) > 0);
    addon.sendAckEliciting(server);
    pass(server, client);
    expect(addon.send(client, Buffer.alloc(1_350), 1_350)).to.be.above(0);
  });
});
