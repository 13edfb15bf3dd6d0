import type { Duplex } from 'node:stream';
import { Client, credentials, Server, ServerCredentials } from '@grpc/grpc-js';
import { serverNameOf } from '../../../src/base/index.js';
import type { TlsMaterial } from '../types.js';
import type { Carrier } from './carrier.js';

/** Each pipe is a bidirectional call of grpc-js, whose messages are plain bytes. The windows keep their defaults. */
export function grpcCarrier(tls: TlsMaterial): Carrier {
  const [ca, cert, key] = [Buffer.from(tls.ca), Buffer.from(tls.cert), Buffer.from(tls.key)];
  return {
    hasManyPipes: true,
    listen: (port, onPipe) => {
      const server = new Server();
      server.register(METHOD, (call: unknown) => onPipe(asPipe(call)), same, same, 'bidi');
      const own = ServerCredentials.createSsl(ca, [{ private_key: key, cert_chain: cert }], true);
      return new Promise((resolve, reject) => {
        server.bindAsync(`127.0.0.1:${port}`, own, (error, bound) =>
          error === null ? resolve({ port: bound, close: () => server.forceShutdown() }) : reject(error),
        );
      });
    },
    dial: ({ address: { host, port }, role }) => {
      const client = new Client(`${host}:${port}`, credentials.createSsl(ca, key, cert), {
        'grpc.ssl_target_name_override': serverNameOf(role),
        'grpc.default_authority': serverNameOf(role),
        // Otherwise a new attempt would inherit the backoff of a failed one.
        'grpc.use_local_subchannel_pool': 1,
      });
      return { openPipe: () => asPipe(client.makeBidiStreamRequest(METHOD, same, same)), close: () => client.close() };
    },
  };
}

/** Bidirectional calls extend `Duplex`, which their types omit. */
function asPipe(call: unknown): Duplex {
  return call as Duplex;
}

function same(bytes: Buffer): Buffer {
  return bytes;
}

const METHOD = '/bench.Pipes/Open';
