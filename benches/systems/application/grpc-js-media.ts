/** The grpc-js service for images and tokens. */
import { finished } from 'node:stream/promises';
import {
  type ClientReadableStream,
  type handleServerStreamingCall,
  type handleUnaryCall,
  loadPackageDefinition,
  type requestCallback,
  type Server,
  type ServiceClientConstructor,
} from '@grpc/grpc-js';
import { fromJSON } from '@grpc/proto-loader';
import { getImage, type Image, putImage, type Receipt } from './images.js';
import type { Client } from './stack.js';
import { tokenSource } from './token-source.js';
import type { Token } from './tokens.js';

interface ImageName {
  readonly name: string;
}

interface StreamNumber {
  readonly stream: number;
}

interface MediaStub {
  Put(image: Image, callback: requestCallback<Receipt>): void;
  Get(request: ImageName, callback: requestCallback<Image>): void;
  Tokens(request: StreamNumber): ClientReadableStream<Token>;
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
  server.addService(loadService().service, { Put, Get, Tokens });
}

/** @param connect creates a client of the given class, with a dedicated connection to the worker */
export function mediaClient(
  connect: (Service: ServiceClientConstructor) => unknown,
): Pick<Client, 'images' | 'openTokens'> {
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
  };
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
    Token: { fields: { index: { type: 'uint32', id: 1 }, text: { type: 'string', id: 2 } } },
    Media: {
      methods: {
        Put: { requestType: 'Image', responseType: 'Receipt', comment: '' },
        Get: { requestType: 'ImageName', responseType: 'Image', comment: '' },
        Tokens: { requestType: 'StreamNumber', responseType: 'Token', responseStream: true, comment: '' },
      },
    },
  };
  // Without `defaults`, a field whose value is 0 would be missing.
  return loadPackageDefinition(fromJSON({ nested }, { defaults: true })).Media as ServiceClientConstructor;
}
