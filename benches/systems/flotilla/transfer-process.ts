/** Entry point of the process of the loss suite, which has both sides of a transfer. */
import { setTimeout as sleep } from 'node:timers/promises';
import { UdpProxy } from '../../../src/testing/index.js';
import { type Connection, SILENT_STREAM_HANDLER, type Stream } from '../../../src/transport/index.js';
import { BenchCertificates } from '../../harness/certificates.js';
import { serveRequests } from '../../harness/child.js';
import type { LinkPath } from '../lossy-link/link-process.js';
import { benchEndpoint } from './endpoint.js';
import { useTransport, useTransportOf } from './transport.js';

export interface TransferJob {
  /** The name of a transport. Any other name means the default one. */
  readonly transport: string;
  readonly congestionControl: 'cubic' | 'reno' | 'bbr';
  readonly seconds: number;
  /** The path of a UDP proxy, if the network of this process does not delay and lose packets itself. */
  readonly proxied?: { readonly path: LinkPath; readonly seed: number } | undefined;
}

const SILENT = { onOpen() {}, onStream: () => SILENT_STREAM_HANDLER, onClosed() {} };
const certificates = new BenchCertificates();

serveRequests({
  /** Returns the rate in MB/s at which bytes arrive, from the first one on. */
  transfer: async ({ transport, congestionControl, seconds, proxied }: TransferJob): Promise<number> => {
    useTransport({ protocol: undefined, engine: undefined, congestionControl, handshakeTimeoutMs: 30_000 });
    useTransportOf(transport);
    const server = await benchEndpoint(await certificates.issue('worker', 'worker'));
    const client = await benchEndpoint(await certificates.issue('client', 'client'));
    const proxy = proxied && (await UdpProxy.start({ ...proxied, target: server.address, hasExactDelays: false }));
    let receivedBytes = 0;
    let sentBytes = 0;
    let stream: Stream | undefined;
    const refill = (): void => {
      for (; sentBytes - receivedBytes < BACKLOG_BYTES; sentBytes += CHUNK.length) {
        stream?.out.append(CHUNK);
        stream?.flush();
      }
    };
    const onData = (data: Buffer): void => {
      receivedBytes += data.length;
      refill();
    };
    const onOpen = (connection: Connection): void => {
      stream = connection.openStream('data', SILENT_STREAM_HANDLER);
      refill();
    };
    try {
      await new Promise<void>((resolve, reject) => {
        const onStream = () => {
          resolve();
          return { ...SILENT_STREAM_HANDLER, onData };
        };
        const onClosed = (_: Connection, { message }: { readonly message: string }) => reject(new Error(message));
        server.listen(() => ({ ...SILENT, onStream }));
        client.connect({ address: (proxy ?? server).address, role: 'worker' }, { ...SILENT, onOpen, onClosed });
      });
      await sleep(seconds * 1_000);
      return receivedBytes / 1e6 / seconds;
    } finally {
      await Promise.all([client.close(), server.close(), proxy?.close()]);
    }
  },
});

/** More than such a path holds, so that there is always something to send, and less than a connection may buffer. */
const BACKLOG_BYTES = 32 * 2 ** 20;
const CHUNK = Buffer.alloc(2 ** 20);
