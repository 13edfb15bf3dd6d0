import { promisify } from 'node:util';
import { create, toBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import {
  credentials,
  type handleUnaryCall,
  loadPackageDefinition,
  type requestCallback,
  Server,
  ServerCredentials,
  type ServiceClientConstructor,
} from '@grpc/grpc-js';
import { loadFileDescriptorSetFromBuffer } from '@grpc/proto-loader';
import { BENCH_SERVER_NAME } from '../types.js';
import { mediaClient, serveMedia } from './grpc-js-media.js';
import { handleOrder, type Order } from './order.js';
import { ORDER_PROTO } from './order-proto.js';
import { HOST, type Stack } from './stack.js';

/** Channelz and retries are off, because both add work to every call. */
const CHANNEL_OPTIONS = {
  'grpc.ssl_target_name_override': BENCH_SERVER_NAME,
  'grpc.default_authority': BENCH_SERVER_NAME,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  'grpc.enable_retries': 0,
};

/** The default receive window of 64 KiB would delay large replies. */
const MEDIA_WINDOW_BYTES = 4 * 2 ** 20;

/** Orders use one channel that balances round-robin. Images and tokens use separate channels to the first worker. */
export const stack: Stack = {
  startWorker({ tls }) {
    const server = new Server({ 'grpc.enable_channelz': 0 });
    const echo: handleUnaryCall<Order, Order> = async ({ request }, reply) => reply(null, await handleOrder(request));
    server.addService(loadService().service, { Echo: echo });
    serveMedia(server);
    const identity = { private_key: Buffer.from(tls.key), cert_chain: Buffer.from(tls.cert) };
    const mutualTls = ServerCredentials.createSsl(Buffer.from(tls.ca), [identity], true);
    return promisify(server.bindAsync.bind(server))(`${HOST}:0`, mutualTls);
  },

  async startClient({ tls, workerPorts }) {
    const mutualTls = credentials.createSsl(Buffer.from(tls.ca), Buffer.from(tls.key), Buffer.from(tls.cert));
    const addresses = workerPorts.map((port) => `${HOST}:${port}`);
    const Orders = loadService();
    const client = new Orders(`ipv4:${addresses.join(',')}`, mutualTls, {
      ...CHANNEL_OPTIONS,
      'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
    });
    const mediaOptions = {
      ...CHANNEL_OPTIONS,
      'grpc-node.flow_control_window': MEDIA_WINDOW_BYTES,
      'grpc.use_local_subchannel_pool': 1,
    };
    const echo = (client.Echo as (order: Order, callback: requestCallback<Order>) => void).bind(client);
    return {
      ...mediaClient((Media) => new Media(`ipv4:${addresses[0]}`, mutualTls, mediaOptions)),
      echo: (order) =>
        new Promise((resolve, reject) => {
          echo(order, (error, reply) => (reply === undefined ? reject(error) : resolve(reply)));
        }),
    };
  },
};

function loadService(): ServiceClientConstructor {
  const bytes = toBinary(FileDescriptorSetSchema, create(FileDescriptorSetSchema, { file: [ORDER_PROTO] }));
  return loadPackageDefinition(loadFileDescriptorSetFromBuffer(Buffer.from(bytes))).Orders as ServiceClientConstructor;
}
