import { randomBytes } from 'node:crypto';
import { duplexPair } from 'node:stream';
import { FlotillaError, messageOf, serverNameOf } from '../../base/index.js';
import { loadWithRealTimers, realDateMs } from '../../system/index.js';
import type { TlsMaterial } from '../tls/key-material.js';
import { closeReasonOf } from './connection/close-reason.js';
import type { NativeConfig, NativeConnection } from './native.js';

/**
 * Tests key material with an in-memory handshake, with the node as both client and server. This detects what only
 * BoringSSL checks, such as name constraints, path lengths and critical extensions.
 *
 * @throws FlotillaError `CERT_INVALID`, naming the files and the cause
 */
export async function verifyByHandshake(
  material: TlsMaterial,
  clientConfig: NativeConfig,
  serverConfig: NativeConfig,
): Promise<void> {
  // BoringSSL uses the system clock, but the material was validated against the endpoint's clock, which may differ.
  if (realDateMs() > material.identity.notAfterMs) return;
  const name = serverNameOf(material.identity.role);
  const client = clientConfig.connect(name, randomBytes(20));
  const server = serverConfig.accept(randomBytes(20));
  let failure = 'the handshake does not complete';
  try {
    while (pass(client, server) + pass(server, client) > 0) {
      if (client.isEstablished() && server.isEstablished()) return;
    }
  } catch (error) {
    const alert = client.localError() ?? server.localError();
    failure = alert === null ? messageOf(error) : closeReasonOf(alert, 'local', false).message;
  } finally {
    client.free();
    server.free();
  }
  const cause = (await causeByOpenSsl(material)) ?? `${failure}; check that its key usage has digitalSignature`;
  const { cert, ca } = material.names;
  throw new FlotillaError('CERT_INVALID', `${cert} fails a TLS handshake with the authorities of ${ca}: ${cause}`);
}

/** Delivers everything that one side has to send. Returns the number of datagrams. */
function pass(from: NativeConnection, to: NativeConnection): number {
  const datagram = Buffer.allocUnsafe(DATAGRAM_BYTES);
  let count = 0;
  for (let size = from.send(datagram); size > 0; size = from.send(datagram)) {
    to.recv(datagram.subarray(0, size));
    count += 1;
  }
  return count;
}

/**
 * BoringSSL reports only a TLS alert, which covers many causes. Node.js's OpenSSL names the cause, if it also rejects
 * the material.
 */
async function causeByOpenSsl({ ca, cert, key, identity }: TlsMaterial): Promise<string | undefined> {
  const { connect, TLSSocket, createSecureContext } = loadWithRealTimers<typeof import('node:tls')>('node:tls');
  const [near, far] = duplexPair();
  try {
    new TLSSocket(far as never, { isServer: true, secureContext: createSecureContext({ cert, key }) }).on(
      'error',
      () => {},
    );
    return await new Promise((resolve) => {
      const client = connect({ socket: near, ca, checkServerIdentity: () => undefined }, () => resolve(undefined));
      far.on('close', () => resolve(undefined));
      // A client's certificate need not be valid for a server.
      client.on('error', ({ code, message }) =>
        resolve(code === 'INVALID_PURPOSE' && identity.role === 'client' ? undefined : message),
      );
    });
  } catch (error) {
    return messageOf(error);
  } finally {
    near.destroy();
    far.destroy();
  }
}

const DATAGRAM_BYTES = 1_200;
