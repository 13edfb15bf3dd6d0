import type { ClientHttp2Session, ClientHttp2Stream, OutgoingHttpHeaders } from 'node:http2';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import type { Draft, Schema } from '../../../src/etcd/protobuf/schema.js';

/** A gRPC call whose bytes the test sends and reads when it chooses. */
export interface RawCall {
  readonly stream: ClientHttp2Stream;
  /** Reads the response, and resolves to its status and message, such as `0` or `5 not found`; `none` without a status. */
  outcome(): Promise<string>;
}

/** @param path such as `etcdserverpb.KV/Put` */
export function openCall(session: ClientHttp2Session, path: string, headers: OutgoingHttpHeaders = {}): RawCall {
  const grpc = { ':method': 'POST', ':path': `/${path}`, 'content-type': 'application/grpc' };
  const stream = session.request({ ...grpc, ...headers }).on('error', () => undefined);
  const ended = new Promise<string>((resolve) => {
    for (const event of ['response', 'trailers']) {
      stream.on(event, ({ 'grpc-status': status, 'grpc-message': message = '' }) => {
        if (status !== undefined) resolve(`${status} ${message}`.trim());
      });
    }
    stream.on('close', () => resolve('none'));
  });
  const outcome = (): Promise<string> => {
    stream.resume();
    return ended;
  };
  return { stream, outcome };
}

/** A message with gRPC's prefix. */
export function framed<S extends Schema>(schema: S, draft: Draft<S>): Buffer {
  const bytes = encodeMessage(schema, draft, 5);
  bytes[0] = 0;
  bytes.writeUInt32BE(bytes.length - 5, 1);
  return bytes;
}

/** Resolves when the server has read everything that was sent before. */
export async function roundTrip(session: ClientHttp2Session): Promise<void> {
  const { stream, outcome } = openCall(session, 'grpc.health.v1.Health/Check');
  stream.end(framed({}, {}));
  await outcome();
}
