import { randomBytes } from 'node:crypto';
import { FlotillaError, messageOf, serverNameOf } from '../../base/index.js';
import { realDateMs } from '../../system/index.js';
import type { TlsMaterial } from '../tls/key-material.js';
import { causeByOpenSsl } from '../tls/openssl-cause.js';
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

const DATAGRAM_BYTES = 1_200;
