import { expect } from 'chai';
import {
  Cluster,
  type ClusterClient,
  defineService,
  implement,
  type Options,
  serverStream,
  unary,
} from '../../../src/index.js';

const VALUE = 'a text that can be compressed well '.repeat(1_000);
const TIMES = 20;
const ALL_BYTES = TIMES * VALUE.length;

const Text = defineService('text', {
  size: unary<string, number>(),
  read: unary<number, string>(),
  stream: serverStream<number, string>(),
});
const text = implement(Text, {
  size: (input) => input.length,
  read: () => VALUE,
  *stream(count) {
    for (let at = 0; at < count; at += 1) yield VALUE;
  },
});

interface Nodes {
  readonly cluster: Cluster;
  readonly client: ClusterClient;
}

/**
 * Total stream bytes that all directors and workers send and receive while `use` runs. Socket byte counts would include
 * gossip and retransmissions, which depend on machine load.
 */
async function bytesOf(compression: Options['compression'], use: (nodes: Nodes) => Promise<void>, directors = 1) {
  await using cluster = await Cluster.local({
    directors,
    workers: 1,
    services: [text],
    compression,
    network: { isolation: 'streams' },
  });
  const client = await cluster.client();
  await client.metadata.put('first', '');
  const count = () =>
    [...cluster.directors, ...cluster.workers]
      .flatMap((node) => node.metrics())
      .filter(({ name }) => name === 'stream_bytes_sent_total' || name === 'stream_bytes_received_total')
      .flatMap(({ samples }) => samples)
      .reduce((sum, { value }) => sum + value, 0);
  const before = count();
  await use({ cluster, client });
  return count() - before;
}

/** For each option, a workload of at least `ALL_BYTES` that only this option compresses. */
const KINDS: Readonly<Record<string, { use: (nodes: Nodes) => Promise<void>; directors?: number }>> = {
  requests: {
    use: async ({ client }) => {
      for (let at = 0; at < TIMES; at += 1) await client.service(Text).size(VALUE);
    },
  },
  responses: {
    use: async ({ client }) => {
      for (let at = 0; at < TIMES; at += 1) await client.service(Text).read(0);
    },
  },
  streams: {
    use: async ({ client }) => {
      for await (const part of client.service(Text).stream(TIMES)) expect(part).to.equal(VALUE);
    },
  },
  metadata: {
    use: async ({ client }) => {
      await client.metadata.put('key', VALUE);
      for (let at = 0; at < TIMES; at += 1) await client.metadata.get('key');
    },
  },
  replication: {
    directors: 2,
    use: async ({ cluster }) => {
      const [leader] = cluster.directors;
      // From a director, so that no client sends the values.
      for (let at = 0; at < TIMES; at += 1) await leader?.metadata.put(`key/${at}`, VALUE);
    },
  },
};

describe('compression', () => {
  for (const [kind, { use, directors }] of Object.entries(KINDS)) {
    it(`of ${kind} has a dedicated option that takes effect on the wire`, async () => {
      const others = Object.fromEntries(Object.keys(KINDS).map((name) => [name, name === kind ? 'off' : 'auto']));
      const only = Object.fromEntries(Object.keys(KINDS).map((name) => [name, name === kind ? 'auto' : 'off']));
      expect(await bytesOf({ ...others, registry: 'auto' }, use, directors), 'off').to.be.above(ALL_BYTES);
      expect(await bytesOf({ ...only, registry: 'off' }, use, directors), 'auto').to.be.within(1, ALL_BYTES / 2);
    });
  }

  it('of other director replies follows the registry option', async () => {
    const use = async ({ client }: Nodes): Promise<void> => {
      for (let at = 0; at < 100; at += 1) await client.status();
    };
    const all = { metadata: 'auto', replication: 'auto', responses: 'auto', aboveBytes: 64 } as const;
    const plain = await bytesOf({ ...all, registry: 'off' }, use);
    expect(await bytesOf({ registry: 'auto', aboveBytes: 64 }, use)).to.be.below(0.7 * plain);
  });
});
