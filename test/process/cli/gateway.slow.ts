import { once } from 'node:events';
import { connect } from 'node:net';
import { expect } from 'chai';
import { post } from '../../integration/http/support.js';
import { PUBLIC_API, Sandbox, until } from './flotilla.js';

const READY = /^flotilla: ready role=gateway id=gateway address=(127\.0\.0\.1:\d+)$/m;
const SERVICE = `
  import { once } from 'node:events';
  import { defineService, implement, serverStream, unary } from '${PUBLIC_API}';
  export const s = implement(defineService('s', { who: unary(), other: unary(), quiet: serverStream() }), {
    who: (_, { headers, peer }) => [peer.id, headers['flotilla-user'] ?? 'nobody'],
    other: () => 1,
    async *quiet(_, { signal }) { yield 1; await once(signal, 'abort'); },
  });
`;

describe('flotilla gateway', () => {
  const sandbox = new Sandbox();
  let env: { FLOTILLA_CONNECT: string };

  before(async () => {
    const up = sandbox.start([
      'up',
      '--listen',
      '127.0.0.1:0',
      '--workers',
      '1',
      '--service',
      sandbox.file('s.mjs', SERVICE),
    ]);
    env = { FLOTILLA_CONNECT: (await up.sees(/role=cluster id=local address=(\S+)/))[1] ?? '' };
  });
  after(() => sandbox.clean());

  it('serves the listed methods of `flotilla up` on loopback, and ends its streams when it drains', async () => {
    const gateway = sandbox.start(
      ['gateway', 's.who', 's.quiet', '--jobs', 's.who', '--listen', '0', '--drain-timeout', '50'],
      env,
    );
    const url = `http://${(await gateway.sees(READY))[1]}`;
    expect(await (await post(`${url}/s/who`)).json()).to.deep.equal(['gateway', 'nobody']);
    expect((await post(`${url}/s/other`)).status).to.equal(404);
    expect((await post(`${url}/s/who`, '{}', { prefer: 'respond-async' })).status).to.equal(202);
    expect((await fetch(url)).status).to.equal(200);
    expect((await post(`${url}/s/who`)).headers.get('keep-alive')).to.equal('timeout=620');
    const events = (await post(`${url}/s/quiet`, '{}', { accept: 'text/event-stream' })).text();
    expect(await gateway.signal('SIGTERM')).to.include({ code: 0 });
    expect(await events).to.include('event: end\ndata: {"error":{"code":"unavailable"');
  });

  it('does not wait for a connection without a request when it drains, but answers one that has begun', async () => {
    const gateway = sandbox.start(['gateway', 's.who', '--listen', '0', '--drain-timeout', '600000'], env);
    const url = new URL(`http://${(await gateway.sees(READY))[1]}`);
    const unused = connect(Number(url.port), url.hostname);
    const begun = connect(Number(url.port), url.hostname);
    begun.write('POST /s/who HTTP/1.1\r\n');
    // Connections are accepted in order.
    await fetch(url);
    const exited = gateway.signal('SIGTERM');
    await once(unused, 'close');
    begun.write('host: localhost\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}');
    expect((await begun.toArray()).join('')).to.match(/^HTTP\/1.1 200 /);
    expect(await exited).to.include({ code: 0 });
  });

  it('is alive but not ready while its certificate is revoked', async () => {
    const gateway = sandbox.start(['gateway', 's.who', '--as', 'revoked', '--listen', '0'], env);
    const url = `http://${(await gateway.sees(/role=gateway id=revoked address=(\S+)/))[1]}`;
    const statusOf = async (path: string): Promise<number> => (await fetch(url + path)).status;
    expect(await sandbox.run(['certs', 'deny', 'revoked'], { env })).to.include({ code: 0 });
    await until(async () => (await statusOf('/readyz')) === 503);
    expect([await statusOf('/'), await statusOf('/livez')]).to.deep.equal([503, 200]);
    await sandbox.run(['certs', 'deny', 'revoked', '--undo'], { env });
    await until(async () => (await statusOf('/readyz')) === 200);
    await gateway.signal('SIGTERM');
  });

  it('takes options from a module, and needs only the permission to call', async () => {
    expect(await sandbox.run(['access', 'set', 'client:gateway', 'call:s.who'], { env })).to.include({ code: 0 });
    const options =
      "export default () => ({ services: ['s.*'], authenticate: ({ headers }) => headers.get('x-name') });";
    const gateway = sandbox.start(['gateway', '--options', sandbox.file('options.mjs', options), '--listen', '0'], env);
    const url = `http://${(await gateway.sees(READY))[1]}`;
    expect((await post(`${url}/s/who`)).status).to.equal(401);
    expect(await (await post(`${url}/s/who`, '{}', { 'x-name': 'a' })).json()).to.deep.equal(['gateway', 'a']);
  });

  it('exposes nothing by default, and listens on loopback', async () => {
    const { code, stderr } = await sandbox.run(['gateway'], { env });
    expect([code, stderr.includes('name what to expose')]).to.deep.equal([2, true]);
    expect((await sandbox.run(['gateway', '--help'])).stdout).to.include('"127.0.0.1:8080"');
  });
});
