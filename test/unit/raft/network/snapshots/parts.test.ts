import * as zlib from 'node:zlib';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { Prng } from '../../../../../src/base/index.js';
import {
  type ChunkDeflate,
  ChunkPacker,
  inChunks,
  threadedDeflate,
  unpackChunk,
} from '../../../../../src/raft/network/snapshots/chunk-packer.js';
import { Throttle } from '../../../../../src/raft/network/snapshots/sender.js';
import type { SnapshotPart } from '../../../../../src/raft/snapshot-store.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';

async function* each(parts: readonly Uint8Array[]): AsyncGenerator<SnapshotPart> {
  for (const [at, bytes] of parts.entries()) yield { bytes, checksum: at % 3 === 2 ? undefined : zlib.crc32(bytes) };
}

describe('the chunks of a snapshot', () => {
  it('have one size, whatever parts the bytes came in', async () => {
    const anyParts = fc.array(
      fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
      { maxLength: 12 },
    );
    await fc.assert(
      fc.property(anyParts, fc.integer({ min: 1, max: 50 }), async (parts, chunkBytes) => {
        const chunks: Uint8Array[] = [];
        for await (const { bytes, checksum } of inChunks(each(parts), chunkBytes)) {
          expect(checksum).to.equal(zlib.crc32(bytes));
          chunks.push(Buffer.from(bytes));
        }
        expect(Buffer.compare(Buffer.concat(chunks), Buffer.concat(parts))).to.equal(0);
        for (const chunk of chunks.slice(0, -1)) expect(chunk.length).to.equal(chunkBytes);
        expect(chunks.at(-1)?.length ?? chunkBytes).to.be.within(1, chunkBytes);
      }),
    );
  });

  it('have the right checksums on both sides, whether or not they end with the frames of the store', async () => {
    const random = new Prng('frames');
    const frames = [65_536, 65_536, 65_536, 65_536, 65_536, 100].map((size) => random.bytes(size));
    const packer = new ChunkPacker(threadedDeflate, Number.POSITIVE_INFINITY);
    for (const chunkBytes of [50_000, 65_536, 100_000, 262_144]) {
      for await (const { bytes, checksum } of inChunks(each(frames), chunkBytes)) {
        expect(checksum).to.equal(zlib.crc32(bytes));
        const { checksums } = await unpackChunk(threadedDeflate, await packer.pack(bytes, 0, checksum));
        const starts = Array.from({ length: Math.floor(bytes.length / 65_536) }, (_, at) => at * 65_536);
        expect(checksums).to.deep.equal(starts.map((at) => zlib.crc32(bytes.subarray(at, at + 65_536))));
      }
    }
  });

  it('come out of the packer as they went in', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 2_000 }), fc.boolean(), async (bytes, isPlain) => {
        const packer = new ChunkPacker(threadedDeflate, isPlain ? Number.POSITIVE_INFINITY : 0);
        const chunk = await packer.pack(bytes, 17);
        expect(chunk.offset).to.equal(17);
        expect(Buffer.compare((await unpackChunk(threadedDeflate, chunk)).plain, bytes)).to.equal(0);
      }),
      { numRuns: 50 },
    );
  });

  it('are rejected when a byte, the size or the checksum differs from the sender’s', async () => {
    const packer = new ChunkPacker(threadedDeflate, 0);
    for (const plain of [Buffer.alloc(500, 'text '), Buffer.from(zlib.gzipSync('noise'))]) {
      const chunk = await packer.pack(plain, 0);
      const flipped = Buffer.from(chunk.bytes);
      flipped[flipped.length >> 1] = (flipped[flipped.length >> 1] ?? 0) ^ 0x10;
      const wrong = [
        { ...chunk, bytes: flipped },
        { ...chunk, checksum: chunk.checksum ^ 1 },
        { ...chunk, plainBytes: chunk.plainBytes + 1 },
        { ...chunk, plainBytes: chunk.plainBytes - 1 },
        { ...chunk, isCompressed: !chunk.isCompressed },
        { ...chunk, bytes: Buffer.alloc(0) },
      ];
      for (const each of wrong) {
        const failure = await unpackChunk(threadedDeflate, each).catch((error: Error) => error);
        expect(failure).to.have.property('reason', 'PEER_VIOLATION');
      }
    }
  });

  it('do not decompress beyond their limit', async () => {
    const plain = Buffer.alloc(3 * 1024 * 1024);
    const bytes = zlib.deflateRawSync(plain);
    const bomb = { isCompressed: true, checksum: 0, plainBytes: plain.length, offset: 0, bytes };
    let asked = 0;
    const counting: ChunkDeflate = {
      ...threadedDeflate,
      inflate: (packed, bytesMax) => {
        asked += 1;
        return threadedDeflate.inflate(packed, bytesMax);
      },
    };
    const failure = await unpackChunk(counting, bomb).catch((error: Error) => error);
    expect(failure).to.have.property('reason', 'PEER_VIOLATION');
    expect(asked).to.equal(0);
  });

  it('skip compression for a while after one that did not shrink', async () => {
    let tried = 0;
    const useless: ChunkDeflate = {
      ...threadedDeflate,
      deflate: (plain) => {
        tried += 1;
        return plain;
      },
    };
    const packer = new ChunkPacker(useless, 100);
    // The first chunk is tried, then one after 15, and one after 30 more.
    for (let count = 0; count < 100; count += 1) {
      expect((await packer.pack(Buffer.alloc(200), 0)).isCompressed).to.equal(false);
    }
    expect(tried).to.equal(3);
    await new ChunkPacker(useless, 100).pack(Buffer.alloc(99), 0);
    expect(tried).to.equal(3);
  });

  it('are then sampled, and compressed again when the sample shrinks', async () => {
    const tried: number[] = [];
    const noting: ChunkDeflate = {
      ...threadedDeflate,
      deflate: (plain) => {
        tried.push(plain.length);
        return zlib.deflateRawSync(plain);
      },
    };
    const packer = new ChunkPacker(noting, 100);
    const noise = new Prng('noise').bytes(100_000);
    for (let count = 0; count < 47; count += 1) await packer.pack(noise, 0);
    expect(tried.splice(0)).to.deep.equal([100_000, 16_384]);
    for (let count = 0; count < 2; count += 1) {
      expect((await packer.pack(Buffer.alloc(100_000), 0)).isCompressed).to.equal(true);
    }
    expect(tried).to.deep.equal([16_384, 100_000, 100_000]);
  });
});

describe('a throttle', () => {
  it('limits the combined rate of all its users', async () => {
    const clock = new SimulatedClock();
    const throttle = new Throttle(clock, 1_000);
    const sent: [number, number][] = [];
    const sender = async () => {
      for (let count = 0; count < 10; count += 1) {
        sent.push([clock.nowMs(), 100]);
        const waitMs = throttle.reserve(100);
        await new Promise<void>((resolve) => clock.setTimer(waitMs, resolve));
      }
    };
    const both = Promise.all([sender(), sender()]);
    await clock.advance(10_000);
    await both;
    for (const [atMs] of sent) {
      const before = sent.filter(([otherMs]) => otherMs < atMs).reduce((sum, [, bytes]) => sum + bytes, 0);
      expect(before).to.be.at.most(atMs + 200);
    }
    expect(sent.at(-1)?.[0]).to.be.within(1_700, 2_000);
  });

  it('accumulates no credit while idle, and does nothing without a rate', async () => {
    const clock = new SimulatedClock();
    const throttle = new Throttle(clock, 1_000);
    await clock.advance(60_000);
    expect(throttle.reserve(500)).to.equal(500);
    expect(throttle.reserve(500)).to.equal(1_000);
    expect(new Throttle(clock, Number.POSITIVE_INFINITY).reserve(1e12)).to.equal(0);
  });
});
