import { expect } from 'chai';
import { Cluster, clientStream, defineService, implement, serverStream, unary } from '../../../src/index.js';

const Files = defineService('files', {
  write: clientStream<Uint8Array, number>(),
  read: serverStream<number, Uint8Array>(),
  readAll: unary<number, Uint8Array>(),
});

const files = implement(Files, {
  write: async (parts) => {
    let bytes = 0;
    for await (const part of parts) bytes += part.length;
    return bytes;
  },
  readAll: (bytes) => Buffer.alloc(bytes, 'reply'),
  read: async function* (count) {
    for (let i = 0; i < count; i += 1) yield new Uint8Array(PART_BYTES).fill(i);
  },
});

const PART_BYTES = 250_000;

describe('a transfer', () => {
  for (const isolation of ['streams', 'sockets'] as const) {
    it(`arrives intact with network.isolation "${isolation}"`, async () => {
      await using cluster = await Cluster.local({ network: { isolation }, workers: 1, services: [files] });
      const client = await cluster.client();
      const service = client.service(Files);
      expect(Buffer.alloc(3_000_000, 'reply').equals(await service.readAll(3_000_000))).to.equal(true);
      const parts = Array.from({ length: 40 }, () => new Uint8Array(PART_BYTES));
      expect(await service.write(parts)).to.equal(40 * PART_BYTES);
      let read = 0;
      for await (const part of service.read(40)) {
        expect(Buffer.alloc(PART_BYTES, read).equals(part), `part ${read}`).to.equal(true);
        read += 1;
      }
      expect(read).to.equal(40);
    });
  }
});
