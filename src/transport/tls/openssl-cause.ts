import { duplexPair } from 'node:stream';
import { messageOf } from '../../base/index.js';
import { loadWithRealTimers } from '../../system/index.js';
import type { TlsMaterial } from './key-material.js';

/** Why OpenSSL rejects the material, if it does. BoringSSL and a `node:tls` server report only a code, which covers many causes. */
export async function causeByOpenSsl({ ca, cert, key, identity }: TlsMaterial): Promise<string | undefined> {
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
      client.on('error', ({ code, message }: NodeJS.ErrnoException) =>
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
