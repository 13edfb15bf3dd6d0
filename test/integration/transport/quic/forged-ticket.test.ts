import { createCipheriv, createDecipheriv, createHmac, X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import { systemClock } from '../../../../src/system/index.js';
import { createMemorySessionStore, type SessionStore, type TlsPem } from '../../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { loadTlsMaterial } from '../../../../src/transport/tls/key-material.js';
import { ca, closeEndpoints, connect, echo, endpoint, listenEcho, pemFor, rogueCa, until } from './support.js';

/** The server's ticket key, as held by an attacker who stole it. */
const TICKET_KEY = new Uint8Array(48).fill(7);

/** A stored session that the server issued to a client with a legitimate certificate. */
async function earnSession(server: QuicEndpoint, client: QuicEndpoint, sessions: SessionStore): Promise<Buffer> {
  const connection = await connect(client, server).open();
  await echo(connection, 'hello');
  await until('a session to be stored', () => sessions.get(keyOf(server)) !== undefined);
  connection.close(0, '');
  return Buffer.from(sessions.get(keyOf(server)) ?? []);
}

function keyOf({ address }: QuicEndpoint): string {
  return `worker@${address.host}:${address.port}`;
}

/**
 * Decrypts the ticket of a session, replaces the client's certificate, and encrypts it again, as
 * `SSL_CTX_set_tlsext_ticket_keys` describes: key name, IV, AES-128-CBC, HMAC-SHA-256.
 */
function forge(session: Buffer, effectiveKey: Buffer, real: Buffer, forged: Buffer): Buffer {
  expect(forged.length, 'the certificates must be equally long').to.equal(real.length);
  const [name, macKey, aesKey] = [0, 16, 32].map((at) => effectiveKey.subarray(at, at + 16)) as [
    Buffer,
    Buffer,
    Buffer,
  ];
  const start = session.indexOf(name);
  expect(start, 'the ticket is there').to.be.above(0);
  const ticket = session.subarray(start, start + session.readUInt16BE(start - 2));
  const iv = ticket.subarray(16, 32);
  const decipher = createDecipheriv('aes-128-cbc', aesKey, iv);
  const plain = Buffer.concat([decipher.update(ticket.subarray(32, -32)), decipher.final()]);
  let replaced = 0;
  for (let at = plain.indexOf(real); at >= 0; at = plain.indexOf(real)) {
    forged.copy(plain, at);
    replaced += 1;
  }
  expect(replaced, 'the ticket carries the certificate').to.be.above(0);
  const cipher = createCipheriv('aes-128-cbc', aesKey, iv);
  const sealed = Buffer.concat([name, iv, cipher.update(plain), cipher.final()]);
  const result = Buffer.from(session);
  Buffer.concat([sealed, createHmac('sha256', macKey).update(sealed).digest()]).copy(result, start);
  return result;
}

const derOf = ({ cert }: TlsPem): Buffer => new X509Certificate(cert).raw;

describe('a ticket forged by someone who has the ticket key', () => {
  afterEach(closeEndpoints);

  /** Resumes with a ticket in which the certificate of client `c1` was replaced. */
  async function resumeAs(replacement: (length: number) => Promise<Buffer>) {
    const sessions = createMemorySessionStore();
    const serverTls = await pemFor('worker', 'w1');
    const server = await endpoint('worker', 'w1', { ticketKey: TICKET_KEY, tls: serverTls });
    const clientTls = await pemFor('client', 'c-with-a-long-name');
    const client = await endpoint('client', 'c-with-a-long-name', { sessions, tls: clientTls });
    const accepted = listenEcho(server);
    const session = await earnSession(server, client, sessions);
    const { authoritiesDigest } = await loadTlsMaterial(serverTls, systemClock);
    const effectiveKey = createHmac('sha384', TICKET_KEY).update(authoritiesDigest).digest();
    const real = derOf(clientTls);
    sessions.set(keyOf(server), forge(session, effectiveKey, real, await replacement(real.length)));
    const dialled = connect(client, server, { earlyData: false });
    await until('an end or an answer', () => dialled.closed !== undefined || accepted.length > 1);
    return { dialled, accepted };
  }

  /** A certificate of exactly `length` bytes. The name length is chosen to fit, and the signature length varies. */
  async function certificateOf(length: number, authority: typeof ca): Promise<Buffer> {
    for (let attempt = 0; attempt < 2_000; attempt += 1) {
      const der = derOf(await pemFor('director', 'd'.repeat(1 + (attempt % 40)), { authority }));
      if (der.length === length) return der;
    }
    throw new Error(`no certificate of ${length} bytes`);
  }

  it('does not grant the director role to a certificate that no CA has issued', async () => {
    const { dialled, accepted } = await resumeAs((length) => certificateOf(length, rogueCa));
    const reason = await dialled.end();
    expect(reason).to.include({ by: 'peer', reason: 'UNAUTHENTICATED' });
    expect(reason.message).to.match(/certificate of director d+ cannot be trusted: it was not issued by an authority/);
    expect(accepted).to.have.lengthOf(1);
  });

  it('is otherwise accepted, which proves that the test forges what the server reads', async () => {
    const { accepted } = await resumeAs((length) => certificateOf(length, ca));
    await until('the identity', () => accepted[1]?.connection?.peer !== undefined);
    expect(accepted[1]?.connection?.peer?.role).to.equal('director');
  });
});
