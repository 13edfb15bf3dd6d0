import { benchTransport } from '../flotilla/transport.js';
import { chunksOf, countBytes } from './chunks.js';
import { getImage, type Image, putImage, type Receipt } from './images.js';
import { handleOrder, type Order } from './order.js';
import { HOST, type Stack } from './stack.js';
import { tokenSource } from './token-source.js';
import type { Token } from './tokens.js';

/** Flotilla from its package, with default options except for the transport. */
export const stack: Stack = {
  async startHub({ id, tls, entry }) {
    const { Director } = await load(entry);
    const director = await Director.start({ id, listen: `${HOST}:0`, tls, transport: benchTransport() });
    return { port: director.address.port, pid: process.pid };
  },

  async startWorker({ id, tls, entry, hubPort }) {
    const { Worker, implement, Orders, Files, Media } = await load(entry);
    const orders = implement(Orders, { echo: handleOrder });
    const files = implement(Files, { upload: countBytes, download: chunksOf });
    const media = implement(Media, { put: putImage, get: getImage, tokens: (stream) => tokenSource.open(stream) });
    // One worker serves all but the orders, so that a single round warms up every process that is measured.
    const services = id === 'worker-1' ? [orders, files, media] : [orders];
    await Worker.start({
      id,
      listen: `${HOST}:0`,
      join: [`${HOST}:${hubPort}`],
      tls,
      transport: benchTransport(),
      services,
    });
    return undefined;
  },

  async startClient({ tls, entry, hubPort }) {
    const { ClusterClient, Orders, Files, Media } = await load(entry);
    const client = await ClusterClient.connect({ directors: [`${HOST}:${hubPort}`], tls, transport: benchTransport() });
    const orders = client.service(Orders);
    const files = client.service(Files);
    const media = client.service(Media);
    return {
      echo: (order) => orders.echo(order),
      upload: (sizeBytes) => files.upload(chunksOf(sizeBytes)),
      download: (sizeBytes) => countBytes(files.download(sizeBytes)),
      images: { put: (image) => media.put(image), get: (name) => media.get(name) },
      async openTokens(stream, onToken) {
        for await (const token of media.tokens(stream)) onToken(token);
      },
    };
  },
};

async function load(entry: string) {
  const flotilla: typeof import('../../../src/index.js') = await import(entry);
  // The one-call process calls this method too.
  const Orders = flotilla.defineService('bench', { echo: flotilla.unary<Order, Order>({ idempotent: true }) });
  const Files = flotilla.defineService('files', {
    upload: flotilla.clientStream<Uint8Array, number>(),
    download: flotilla.serverStream<number, Uint8Array>(),
  });
  const Media = flotilla.defineService('media', {
    put: flotilla.unary<Image, Receipt>(),
    get: flotilla.unary<string, Image>(),
    tokens: flotilla.serverStream<number, Token>(),
  });
  return { Orders, Files, Media, ...flotilla };
}
