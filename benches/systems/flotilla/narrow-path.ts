import { RpcChannel, RpcServer } from '../../../src/node/index.js';
import { implement, serviceClient } from '../../../src/rpc/index.js';
import { UdpProxy } from '../../../src/testing/index.js';
import type { BenchCertificates } from '../../harness/certificates.js';
import { closedLoop, type LoadOptions, type LoadResult } from '../../harness/load.js';
import { Echo, echoHandlers } from './echo-service.js';
import { benchEndpoint, CLIENT_IDENTITY, PARTS, SERVER_IDENTITY } from './endpoint.js';

/** The path between the two sides of a call. */
export interface NarrowPath {
  readonly delayMs: number;
  readonly bytesPerSecond: number;
}

/**
 * Measures calls whose request and reply are the same 10 KB of JSON, over a path with limited bandwidth. Server, client and path
 * are in this process.
 */
export async function callOver(
  path: NarrowPath,
  algorithm: 'off' | 'deflate-raw' | 'gzip',
  certificates: BenchCertificates,
  load: LoadOptions,
): Promise<LoadResult> {
  const [serverEnd, clientEnd] = await Promise.all([
    benchEndpoint(await certificates.issue('worker', 'bench-server')),
    benchEndpoint(await certificates.issue('client', 'bench-client')),
  ]);
  const compression = algorithm === 'off' ? OFF : ({ algorithm, aboveBytes: 1_024 } as const);
  const services = [implement(Echo, echoHandlers)];
  const server = new RpcServer({ ...PARTS, identity: SERVER_IDENTITY, services, compression });
  serverEnd.listen((connection) => server.accept(connection));
  const proxy = await UdpProxy.start({ target: serverEnd.address, path, hasExactDelays: false });
  const target = { address: proxy.address, role: 'worker' } as const;
  const channel = new RpcChannel({ ...PARTS, endpoint: clientEnd, identity: CLIENT_IDENTITY, target, compression });
  try {
    await channel.ready(10_000);
    const client = serviceClient(Echo, channel);
    return await closedLoop(() => client.echo(ORDERS, { timeoutMs: 60_000 }), load);
  } finally {
    await channel.close();
    await Promise.all([clientEnd.close(), serverEnd.close(), proxy.close()]);
  }
}

const OFF = { algorithm: 'deflate-raw', aboveBytes: Number.POSITIVE_INFINITY } as const;
/** Typical service data. It compresses to about 20 %. */
const ORDERS = Buffer.from(
  JSON.stringify(
    Array.from({ length: 90 }, (_, i) => ({
      id: (i * 2_654_435_761) % 4_294_967_296,
      customer: `customer-${(i * 7_919) % 1_000}`,
      state: ['open', 'paid', 'sent'][i % 3],
      amountCents: (i * 104_729) % 100_000,
    })),
  ),
);
