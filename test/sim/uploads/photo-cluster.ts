import { Readable } from 'node:stream';
import { RpcError } from '../../../src/base/index.js';
import { bidiStream, clientStream, defineService, implement, unchecked, withRequest } from '../../../src/rpc/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';

/** Starts workers whose `store` returns its request and the number of bytes. The request `regret` rejects after reading. */
export async function photoCluster(
  workerCount: number,
  options: Parameters<typeof clientStream<Uint8Array, string>>[0],
) {
  const Photos = defineService('photos', {
    store: withRequest(clientStream<Uint8Array, string>(options), unchecked<string>()),
    echo: bidiStream<Uint8Array, Uint8Array>({ idempotent: true }),
  });
  const cluster = new ActorCluster('photos', {}, undefined, { latencyMs: 5 });
  /** For each start of a handler, the index of its worker. */
  const starts: number[] = [];
  const handlersOf = (index: number) =>
    implement(Photos, {
      async store({ request, messages }) {
        starts.push(index);
        let bytes = 0;
        for await (const chunk of messages) bytes += chunk.length;
        await cluster.sleep(WORK_MS);
        if (request === 'regret') throw new RpcError('UNAVAILABLE', 'busy', { maybeExecuted: false, retryable: true });
        return `${request}: ${bytes}`;
      },
      echo(chunks) {
        starts.push(index);
        return chunks;
      },
    });
  await cluster.begin(1, []);
  const workers = Array.from({ length: workerCount }, (_, index) => cluster.worker(`w${index}`, [handlersOf(index)]));
  const client = cluster.client();
  await cluster.pass(1_000);

  /** Waits until a handler has started and has had time to read, and kills its worker. */
  async function crashRunningWorker(): Promise<void> {
    while (starts.length === 0) await cluster.pass(10);
    await cluster.pass(WORK_MS / 2);
    cluster.crash(workers[starts[0]!]!);
  }
  return { cluster, workers, client, photos: client.service(Photos), starts, crashRunningWorker };
}

/** A sender that has sent one byte. `push(null)` ends it. */
export function stalled(): Readable {
  const stream = new Readable({ objectMode: true, read: () => undefined });
  stream.push(Uint8Array.of(1));
  return stream;
}

export function* chunks(count: number, sizeBytes = 1): Generator<Uint8Array> {
  const chunk = Buffer.alloc(sizeBytes);
  for (let sent = 0; sent < count; sent++) yield chunk;
}

const WORK_MS = 100;
