import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { createFileRegistry, type Message } from '@bufbuild/protobuf';
import type { GenMessage, GenService } from '@bufbuild/protobuf/codegenv2';
import { createClient } from '@connectrpc/connect';
import { connectNodeAdapter, createConnectTransport } from '@connectrpc/connect-node';
import { handleOrder, type Order } from './order.js';
import { ORDER_PROTO } from './order-proto.js';
import { HOST, roundRobin, type Stack } from './stack.js';

/**
 * The Connect protocol with binary protobuf over HTTP/2, which takes less CPU time than JSON or HTTP/1.1. Compression is
 * off; by default, replies above 1 KiB are gzipped.
 */
export const stack: Stack = {
  async startWorker({ tls }) {
    const handler = connectNodeAdapter({
      acceptCompression: [],
      routes: (router) => router.service(Orders, { echo: handleOrder }),
    });
    const server = createSecureServer({ requestCert: true, ...tls }, handler);
    await once(server.listen(0, HOST), 'listening');
    return (server.address() as AddressInfo).port;
  },

  async startClient({ tls, workerPorts }) {
    const workers = workerPorts.map((port) => {
      const transport = createConnectTransport({
        baseUrl: `https://${HOST}:${port}`,
        httpVersion: '2',
        acceptCompression: [],
        nodeOptions: tls,
      });
      return createClient(Orders, transport).echo;
    });
    return { echo: roundRobin<Order>(workers) };
  },
};

type OrderSchema = GenMessage<Message<'Order'> & Order>;
type OrdersService = GenService<{ echo: { methodKind: 'unary'; input: OrderSchema; output: OrderSchema } }>;

// Generated code builds the same descriptor at run time.
const Orders = createFileRegistry(ORDER_PROTO, () => undefined).getService('Orders') as OrdersService;
