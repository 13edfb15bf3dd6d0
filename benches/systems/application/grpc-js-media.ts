/** The grpc-js service for images and tokens. */
import { once } from 'node:events';
import { Readable, type Writable } from 'node:stream';
import { finished } from 'node:stream/promises';
import {
  type ClientDuplexStream,
  type ClientReadableStream,
  type ClientWritableStream,
  type handleBidiStreamingCall,
  type handleClientStreamingCall,
  type handleServerStreamingCall,
  type handleUnaryCall,
  loadPackageDefinition,
  type requestCallback,
  type Server,
  type ServiceClientConstructor,
} from '@grpc/grpc-js';
import { fromJSON } from '@grpc/proto-loader';
import { getImage, type Image, putImage, type Receipt } from './images.js';
import type { Client, TokenFlow } from './stack.js';
import { tokenSource } from './token-source.js';
import { type Token, tokenOf, tokensOf } from './tokens.js';

interface ImageName {
  readonly name: string;
}

interface StreamNumber {
  readonly stream: number;
}

interface Count {
  readonly count: number;
}

interface MediaStub {
  Put(image: Image, callback: requestCallback<Receipt>): void;
  Get(request: ImageName, callback: requestCallback<Image>): void;
  Tokens(request: StreamNumber): ClientReadableStream<Token>;
  Replies(request: Count): ClientReadableStream<Token>;
  Requests(callback: requestCallback<Count>): ClientWritableStream<Token>;
  Chat(): ClientDuplexStream<Token, Token>;
}

/** The server's receive window is fixed at 64 KiB per connection, so large requests are faster with one for each caller. */
const IMAGE_CHANNELS = 32;

export function serveMedia(server: Server): void {
  const Put: handleUnaryCall<Image, Receipt> = async ({ request }, reply) => reply(null, await putImage(request));
  const Get: handleUnaryCall<ImageName, Image> = async ({ request }, reply) =>
    reply(null, await getImage(request.name));
  const Tokens: handleServerStreamingCall<StreamNumber, Token> = async (call) => {
    for await (const token of tokenSource.open(call.request.stream)) call.write(token);
    call.end();
  };
  const Replies: handleServerStreamingCall<Count, Token> = (call) =>
    void Readable.from(tokensOf(call.request.count)).pipe(call as Writable);
  const Requests: handleClientStreamingCall<Token, Count> = async (call, reply) =>
    reply(null, { count: await countEvents(call) });
  const Chat: handleBidiStreamingCall<Token, Token> = (call) => void call.pipe(call as Writable);
  server.addService(loadService().service, { Put, Get, Tokens, Replies, Requests, Chat });
}

/** @param connect creates a client of the given class, with a dedicated connection to the worker */
export function mediaClient(
  connect: (Service: ServiceClientConstructor) => unknown,
): Pick<Client, 'images' | 'openTokens' | TokenFlow> {
  const Media = loadService();
  const tokens = connect(Media) as MediaStub;
  const pool = Array.from({ length: IMAGE_CHANNELS }, () => connect(Media) as MediaStub);
  let calls = 0;
  const next = (): MediaStub => pool[calls++ % pool.length] as MediaStub;
  return {
    images: {
      put: (image) => replyOf((callback) => next().Put(image, callback)),
      get: (name) => replyOf((callback) => next().Get({ name }, callback)),
    },
    openTokens: (stream, onToken) => finished(tokens.Tokens({ stream }).on('data', onToken)),
    replies: (count) => countEvents(tokens.Replies({ count })),
    async requests(count) {
      return (
        await replyOf<Count>((callback) => Readable.from(tokensOf(count)).pipe(tokens.Requests(callback) as Writable))
      ).count;
    },
    pingPong(count) {
      const call = tokens.Chat();
      call.on('data', ({ index }: Token) => (index + 1 < count ? call.write(tokenOf(index + 1)) : call.end()));
      call.write(tokenOf(0));
      return countEvents(call);
    },
  };
}

/** Counts the messages of a stream. Events cost less than an iterator. */
async function countEvents(stream: Readable): Promise<number> {
  let count = 0;
  await once(
    stream.on('data', () => count++),
    'end',
  );
  return count;
}

function replyOf<Reply>(call: (callback: requestCallback<Reply>) => void): Promise<Reply> {
  return new Promise((resolve, reject) =>
    call((error, reply) => (reply === undefined ? reject(error) : resolve(reply))),
  );
}

function loadService(): ServiceClientConstructor {
  const name = { type: 'string', id: 1 };
  const nested = {
    Image: { fields: { name, data: { type: 'bytes', id: 2 } } },
    Receipt: { fields: { name, sizeBytes: { type: 'uint32', id: 2 } } },
    ImageName: { fields: { name } },
    StreamNumber: { fields: { stream: { type: 'uint32', id: 1 } } },
    Count: { fields: { count: { type: 'uint32', id: 1 } } },
    Token: { fields: { index: { type: 'uint32', id: 1 }, text: { type: 'string', id: 2 } } },
    Media: {
      methods: {
        Put: { requestType: 'Image', responseType: 'Receipt', comment: '' },
        Get: { requestType: 'ImageName', responseType: 'Image', comment: '' },
        Tokens: { requestType: 'StreamNumber', responseType: 'Token', responseStream: true, comment: '' },
        Replies: { requestType: 'Count', responseType: 'Token', responseStream: true, comment: '' },
        Requests: { requestType: 'Token', responseType: 'Count', requestStream: true, comment: '' },
        Chat: { requestType: 'Token', responseType: 'Token', requestStream: true, responseStream: true, comment: '' },
      },
    },
  };
  // Without `defaults`, a field whose value is 0 would be missing.
  return loadPackageDefinition(fromJSON({ nested }, { defaults: true })).Media as ServiceClientConstructor;
}
