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
import { handleOrder, type Order } from './order.js';
import { ORDER_PROTO } from './order-proto.js';
import { HOST, type Stack } from './stack.js';

/** One channel that balances round-robin. Channelz and retries are off, because both add work to every call. */
export const stack: Stack = {
  startWorker({ tls }) {
    const server = new Server({ 'grpc.enable_channelz': 0 });
    const echo: handleUnaryCall<Order, Order> = async ({ request }, reply) => reply(null, await handleOrder(request));
    server.addService(loadService().service, { Echo: echo });
    const identity = { private_key: Buffer.from(tls.key), cert_chain: Buffer.from(tls.cert) };
    const mutualTls = ServerCredentials.createSsl(Buffer.from(tls.ca), [identity], true);
    return promisify(server.bindAsync.bind(server))(`${HOST}:0`, mutualTls);
  },

  async startClient({ tls, workerPorts }) {
    const Orders = loadService();
    const client = new Orders(
      `ipv4:${workerPorts.map((port) => `${HOST}:${port}`).join(',')}`,
      credentials.createSsl(Buffer.from(tls.ca), Buffer.from(tls.key), Buffer.from(tls.cert)),
      {
        'grpc.ssl_target_name_override': BENCH_SERVER_NAME,
        'grpc.default_authority': BENCH_SERVER_NAME,
        'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
        'grpc.enable_http_proxy': 0,
        'grpc.enable_channelz': 0,
        'grpc.enable_retries': 0,
      },
    );
    const echo = (client.Echo as (order: Order, callback: requestCallback<Order>) => void).bind(client);
    return {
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
