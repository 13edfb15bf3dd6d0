import { expect } from 'chai';
import { Prng } from '../../../../src/base/index.js';
import { ContractHarness, echo, opened } from '../../../../src/testing/contract/harness.js';
import { write } from '../../../../src/testing/contract/recording-handlers.js';
import { threadPair } from './support.js';

const MiB = 1024 * 1024;

describe('bytes between the main thread and the thread for endpoints', () => {
  let harness: ContractHarness;
  beforeEach(async () => {
    harness = new ContractHarness(await threadPair());
  });
  afterEach(() => harness.close());

  it('leave with the block of the stream, while the buffer of the user stays', async () => {
    const { connection, server } = await harness.open();
    const { stream } = opened(connection);
    const payload = Buffer.from(new Prng('block').bytes(MiB));
    stream.out.append(payload);
    const block = stream.out.bytes;
    stream.flush(true);
    expect([block.length, payload.length]).to.deep.equal([0, MiB]);
    await harness.until('all has arrived', () => server.streams[0]?.sizeBytes === MiB);
    expect(server.streams[0]?.data.equals(payload)).to.equal(true);
  });

  it('get a block at once that is long enough for the next part of a transfer', async () => {
    const { stream } = opened((await harness.open()).connection);
    write(stream, Buffer.alloc(1.25 * MiB), true);
    stream.out.append(Buffer.alloc(MiB / 4));
    expect(stream.out.bytes.length).to.equal(2 * MiB);
  });

  it('are not in `out` any more when the thread has them, where a caller could withdraw them', async () => {
    const { connection } = await harness.open();
    const { stream } = opened(connection);
    write(stream, 'request', true);
    expect([stream.out.length, connection.unsentBytes]).to.deep.equal([0, 7]);
    await harness.until('they were sent', () => connection.unsentBytes === 0);
  });

  it('keep the writer of a very long message waiting until the peer reads', async () => {
    harness.serve = (far) => far.stream?.pause();
    const { connection, server } = await harness.open();
    const near = opened(connection);
    write(near.stream, Buffer.alloc(8 * MiB));
    await harness.until('the stream is known', () => server.streams.length === 1);
    await harness.linger();
    expect(near.drains).to.equal(0);
    server.streams[0]?.stream?.resume();
    await harness.until('the writer may go on', () => near.drains === 1);
  });

  it('are not doubled for each of many streams whose peer is behind', async () => {
    harness.serve = (far) => far.stream?.pause();
    const { connection } = await harness.open();
    const part = Buffer.alloc(MiB + 1);
    const writers = Array.from({ length: 20 }, () => ({ near: opened(connection), writes: 0 }));
    for (let round = 0; round < 4; round += 1) {
      for (const writer of writers.filter(({ near, writes }) => near.drains >= writes)) {
        write(writer.near.stream, part, true);
        writer.writes += 1;
      }
      await harness.linger();
    }
    expect(connection.unsentBytes).to.be.within(MiB, 28 * MiB);
  });

  it('stay intact for a paused stream, while others use the same blocks again and again', async () => {
    const { connection, server } = await harness.open();
    const random = new Prng('paused');
    const slow = opened(connection);
    const kept = Buffer.from(random.bytes(900_000));
    harness.serve = (far) => far.stream?.pause();
    write(slow.stream, kept);
    await harness.until('the thread has read it', () => server.streams.length === 1 && connection.unsentBytes === 0);
    harness.serve = echo;
    const busy = [0, 1, 2].map(() => ({ near: opened(connection), sent: [] as Uint8Array[] }));
    for (const size of [1, 70_000, 140_000, MiB, 3, 3 * MiB, 600_000]) {
      for (const { near, sent } of busy) {
        sent.push(random.bytes(size));
        write(near.stream, sent.at(-1)!);
      }
      await harness.linger();
    }
    for (const { near } of busy) near.stream.end();
    await harness.until('all is back', () => busy.every(({ near }) => near.fins === 1));
    for (const { near, sent } of busy) expect(near.data.equals(Buffer.concat(sent))).to.equal(true);
    server.streams[0]?.stream?.resume();
    await harness.until('the rest has arrived', () => server.streams[0]?.sizeBytes === kept.length);
    expect(server.streams[0]?.data.equals(kept)).to.equal(true);
  });

  it('do not count any more when their stream is reset or stopped', async () => {
    harness.serve = (far) => far.stream?.pause();
    const { connection, server } = await harness.open();
    const [first, second] = [opened(connection), opened(connection)];
    for (const { stream } of [first, second]) write(stream, Buffer.alloc(4 * MiB));
    await harness.until('both are known', () => server.streams.length === 2);
    first.stream.reset(1);
    server.streams.find(({ stream }) => stream?.id === second.stream.id)?.stream?.stop(2);
    await harness.until('the stop has arrived', () => second.stops.length === 1);
    expect(connection.unsentBytes).to.equal(0);
  });
});
