import {
  type ClientReadableStream,
  type ClientWritableStream,
  credentials,
  type ServiceClientConstructor,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { BENCH_SERVER_NAME, type MessageStream, type TlsMaterial, type TransferClient } from '../types.js';
import { echoService, type Payload } from './service.js';

/**
 * Connects with one channel, which is one HTTP/2 connection, and uses protobuf like a generated client. The
 * flow-control windows keep their defaults: larger ones (256 KiB to 16 MiB) did not make unary calls faster, even with
 * 10 KB, and made the queues longer.
 */
export async function connect(port: number, tls: TlsMaterial): Promise<TransferClient> {
  const client = await openChannel(`127.0.0.1:${port}`, tls);
  const call = unaryMethod(client.Call).bind(client);
  const stream = streamMethod(client.Stream).bind(client);
  const sink = sinkMethod(client.Sink).bind(client);
  return {
    echo: (payload) =>
      new Promise((resolve, reject) => {
        call({ p: payload }, (error, reply) => (error === null ? resolve(reply) : reject(error)));
      }),
    openStream: (messageBytes, onMessage) => listen(stream({ messageBytes }), onMessage),
    upload: (messageBytes, onMessage) => {
      const message = { p: Buffer.alloc(messageBytes, 0x61) };
      let call: ClientWritableStream<Payload> | undefined;
      let stopped = false;
      const ended = new Promise<void>((resolve, reject) => {
        call = sink((error) => (error === null ? resolve() : reject(error)));
      });
      const fill = (): void => {
        if (stopped) return;
        onMessage(message.p);
        call?.write(message, fill);
      };
      fill();
      fill();
      return {
        ended,
        stop: () => {
          stopped = true;
          call?.end();
        },
      };
    },
  };
}

/** Resolves to a client of the benchmark service when it is connected. */
export async function openChannel(address: string, tls: TlsMaterial): Promise<InstanceType<ServiceClientConstructor>> {
  const client = new (echoService())(
    address,
    credentials.createSsl(Buffer.from(tls.ca), Buffer.from(tls.key), Buffer.from(tls.cert)),
    {
      'grpc.ssl_target_name_override': BENCH_SERVER_NAME,
      'grpc.default_authority': BENCH_SERVER_NAME,
    },
  );
  await new Promise<void>((resolve, reject) => {
    client.waitForReady(Date.now() + 10_000, (error) => (error === undefined ? resolve() : reject(error)));
  });
  return client;
}

function listen(call: ClientReadableStream<Payload>, onMessage: (message: Uint8Array) => void): MessageStream {
  const ended = new Promise<void>((resolve, reject) => {
    call.on('data', (message: Payload) => onMessage(message.p));
    call.on('end', resolve);
    call.on('error', (error: ServiceError) => (error.code === status.CANCELLED ? resolve() : reject(error)));
  });
  return { ended, stop: () => call.cancel() };
}

type UnaryMethod = (request: object, callback: (error: ServiceError | null, reply: unknown) => void) => void;
type SinkMethod = (callback: (error: ServiceError | null, reply: unknown) => void) => ClientWritableStream<Payload>;
type StreamMethod = (request: object) => ClientReadableStream<Payload>;

function unaryMethod(method: unknown): UnaryMethod {
  return method as UnaryMethod;
}

function sinkMethod(method: unknown): SinkMethod {
  return method as SinkMethod;
}

function streamMethod(method: unknown): StreamMethod {
  return method as StreamMethod;
}
