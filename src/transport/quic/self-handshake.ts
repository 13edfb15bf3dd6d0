import { randomBytes } from 'node:crypto';
import { duplexPair } from 'node:stream';
import { FlotillaError, messageOf, serverNameOf } from '../../base/index.js';
import type { TlsMaterial } from '../tls/key-material.js';
import { closeReasonOf } from './connection/close-reason.js';
import type { NativeConfig, NativeConnection } from './native.js';

/**
 * Proves key material with a handshake in memory, in which the node is both client and server. That finds what only BoringSSL
 * checks, such as name constraints, path lengths and critical extensions.
 *
 * @throws FlotillaError `CERT_INVALID`, naming the files and the cause
 */
export async function proveByHandshake(
  material: TlsMaterial,
  clientConfig: NativeConfig,
  serverConfig: NativeConfig,
): Promise<void> {
  // BoringSSL reads the system's time. The material is valid by the endpoint's clock, which may be another one.
  if (Date.now() > material.identity.notAfterMs) return;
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

/** Delivers all that one side has to send. Returns the number of datagrams. */
function pass(from: NativeConnection, to: NativeConnection): number {
  const datagram = Buffer.allocUnsafe(DATAGRAM_BYTES);
  let count = 0;
  for (let size = from.send(datagram); size > 0; size = from.send(datagram)) {
    to.recv(datagram.subarray(0, size));
    count += 1;
  }
  return count;
}

/** BoringSSL reports only a TLS alert, which stands for many causes. The OpenSSL of Node.js names the cause, if it finds one too. */
async function causeByOpenSsl({ ca, cert, key, identity }: TlsMaterial): Promise<string | undefined> {
  const { connect, TLSSocket, createSecureContext } = await import('node:tls');
  const [near, far] = duplexPair();
  try {
    new TLSSocket(far as never, { isServer: true, secureContext: createSecureContext({ cert, key }) }).on(
      'error',
      () => {},
    );
    return await new Promise((resolve) => {
      const client = connect({ socket: near, ca, checkServerIdentity: () => undefined }, () => resolve(undefined));
      far.on('close', () => resolve(undefined));
      // The certificate of a client need not be good for a server.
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
