/** Entry point of the server and of the client of the suite `transfers`. The argument names the system. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Agent, createServer, request } from 'node:https';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ClusterClient,
  clientStream,
  Director,
  defineService,
  implement,
  serverStream,
  unary,
  Worker,
} from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { benchTransport, useTransportOf } from '../flotilla/transport.js';
import type { TlsMaterial } from '../types.js';

export interface NodeJob {
  /** The server's address. */
  readonly host: string;
  readonly tls: Readonly<Record<'director' | 'worker' | 'client', TlsMaterial>>;
  readonly direction: 'download' | 'upload';
  readonly seconds: number;
}

interface Client {
  download(): Promise<unknown>;
  upload(): Promise<unknown>;
  call(): Promise<unknown>;
}

const Files = defineService('files', {
  download: serverStream<null, Uint8Array>(),
  upload: clientStream<Uint8Array, null>(),
  call: unary<null, null>(),
});
const PORT = 7_000;
const CALL_INTERVAL_MS = 10;
const CHUNK = randomBytes(65_536);
const [system = ''] = process.argv.slice(2);
let receivedBytes = 0;
useTransportOf(system);

serveRequests({
  serve: (job: NodeJob) => (system === 'https' ? serveHttps(job) : serveFlotilla(job)),
  /** Starts an endless transfer. Returns the latencies of the small calls that it makes meanwhile. */
  transfer: async (job: NodeJob): Promise<number[]> => {
    const client = system === 'https' ? httpsClient(job) : await flotillaClient(job);
    await client.call();
    const latenciesMs: number[] = [];
    const callForever = async (): Promise<void> => {
      for (;;) {
        const startMs = performance.now();
        await client.call();
        latenciesMs.push(performance.now() - startMs);
        await sleep(CALL_INTERVAL_MS);
      }
    };
    await Promise.race([client[job.direction](), callForever(), sleep(1_000 * job.seconds)]);
    return latenciesMs;
  },
  receivedBytes: () => receivedBytes,
});

async function serveFlotilla({ host, tls }: NodeJob): Promise<void> {
  const transport = benchTransport();
  const join = `${host}:${PORT}`;
  await Director.start({ tls: tls.director, listen: join, transport });
  const files = implement(Files, { download: endless, upload: consume, call: () => null });
  await Worker.start({ tls: tls.worker, listen: `${host}:0`, join, services: [files], transport });
}

async function flotillaClient({ host, tls }: NodeJob): Promise<Client> {
  const options = { directors: `${host}:${PORT}`, tls: tls.client, transport: benchTransport() };
  const files = (await ClusterClient.connect(options)).service(Files);
  return {
    download: () => consume(files.download(null, { timeoutMs: 0 })),
    upload: () => files.upload(endless(), { timeoutMs: 0 }),
    call: () => files.call(null),
  };
}

async function serveHttps({ host, tls }: NodeJob): Promise<void> {
  const server = createServer({ ...tls.worker, requestCert: true, requestTimeout: 0 }, (incoming, response) => {
    if (incoming.url === '/download') Readable.from(endless()).pipe(response);
    else void consume(incoming).then(() => response.end(), ignore);
  });
  await once(server.listen(PORT, host), 'listening');
}

/** The transfer and the small calls have a connection each. */
function httpsClient({ host, tls }: NodeJob): Client {
  const agent = new Agent({ ...tls.client, keepAlive: true, maxSockets: 1 });
  const post = async (path: string, body: Iterable<Buffer> | AsyncIterable<Buffer>): Promise<void> => {
    const connection = path === '/call' ? { agent } : tls.client;
    const outgoing = request({ ...connection, host, port: PORT, path, method: 'POST' });
    Readable.from(body).pipe(outgoing);
    const [response] = await once(outgoing, 'response');
    await consume(response);
  };
  return {
    download: () => post('/download', []),
    upload: () => post('/upload', endless()),
    call: () => post('/call', []),
  };
}

async function* endless(): AsyncGenerator<Buffer> {
  for (;;) yield CHUNK;
}

async function consume(chunks: AsyncIterable<Uint8Array>): Promise<null> {
  for await (const { length } of chunks) receivedBytes += length;
  return null;
}

/** An upload ends when its client exits. */
function ignore(): void {}
