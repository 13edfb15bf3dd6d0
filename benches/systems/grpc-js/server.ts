import {
  Server,
  ServerCredentials,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { makeStreamMessage } from '../stream-message.js';
import type { BenchServer, TlsMaterial } from '../types.js';
import { echoService, type Payload, type StreamRequest } from './service.js';

/** Starts a grpc-js server with mutual TLS. */
export function start(tls: TlsMaterial): Promise<BenchServer> {
  return listen(tls, { Call: echo, Sink: sink, Stream: stream });
}

/** Like {@link start}, with other handlers. */
export async function listen(
  tls: TlsMaterial,
  handlers: UntypedServiceImplementation,
  host = '127.0.0.1',
): Promise<BenchServer> {
  const server = new Server();
  server.addService(echoService().service, handlers);
  const credentials = ServerCredentials.createSsl(
    Buffer.from(tls.ca),
    [{ private_key: Buffer.from(tls.key), cert_chain: Buffer.from(tls.cert) }],
    true,
  );
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync(`${host}:0`, credentials, (error, bound) => (error === null ? resolve(bound) : reject(error)));
  });
  return { port };
}

function echo(call: ServerUnaryCall<Payload, Payload>, callback: sendUnaryData<Payload>): void {
  callback(null, { p: call.request.p });
}

/** Discards an upload, and replies at its end. */
export function sink(call: ServerReadableStream<Payload, Payload>, callback: sendUnaryData<Payload>): void {
  call.on('data', () => {});
  call.on('end', () => callback(null, { p: Buffer.alloc(0) }));
}

function stream(call: ServerWritableStream<StreamRequest, Payload>): void {
  const { messageBytes } = call.request;
  const fill = () => {
    while (!call.cancelled && call.write({ p: makeStreamMessage(messageBytes) }));
  };
  call.on('drain', fill);
  fill();
}
