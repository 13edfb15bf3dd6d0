import assert from 'node:assert/strict';
import { LIMITS, Prng } from '../../base/index.js';
import { queueMicrotask } from '../../system/index.js';
import { SILENT_STREAM_HANDLER } from '../../transport/index.js';
import { type ContractHarness, defined, type OpenedStream, opened } from './harness.js';
import { write } from './recording-handlers.js';

/** Tests of backpressure and of the priorities of traffic classes. */
export function flowTests(current: () => ContractHarness): void {
  it('carries 8 MiB intact from a writer that waits for onDrained whenever it is above high water', async () => {
    const harness = current();
    const { connection, server } = await harness.open();
    const payload = Buffer.from(new Prng('payload').bytes(8 * MiB));
    const near = opened(connection, 'bulk');
    let sentBytes = 0;
    const pump = (): void => {
      while (sentBytes < payload.length && near.stream.out.length <= LIMITS.streamBufferHighWaterBytes) {
        write(near.stream, payload.subarray(sentBytes, sentBytes + 100_000));
        sentBytes += 100_000;
      }
      if (sentBytes >= payload.length) near.stream.end();
    };
    let drainsSeen = 0;
    pump();
    await harness.until('it has ended', () => {
      if (near.drains > drainsSeen) {
        assert.ok(near.stream.out.length <= LIMITS.streamBufferLowWaterBytes, 'drained to low water');
        drainsSeen = near.drains;
        pump();
      }
      return server.streams[0]?.fins === 1;
    });
    assert.ok(server.streams[0]?.data.equals(payload), 'every byte arrived in order');
    assert.ok(drainsSeen >= 3, `the writer was notified of a drain ${drainsSeen} times`);
  });

  it('does not call onDrained when the writer never was above high water', async () => {
    const harness = current();
    const { connection, server } = await harness.open();
    const near = opened(connection);
    write(near.stream, Buffer.alloc(1_000));
    near.stream.end();
    await harness.until('it has ended', () => server.streams[0]?.fins === 1);
    await harness.linger();
    assert.equal(near.drains, 0);
  });

  it('stops the sender at the window while the receiver pauses, and continues when it resumes', async () => {
    const harness = current();
    const { streamWindowBytes, aheadBytesMax = 0 } = harness.pair;
    harness.serve = (far) => far.stream?.pause();
    const { connection, server } = await harness.open();
    const near = opened(connection);
    const payload = Buffer.from(new Prng('held').bytes(streamWindowBytes + 2 * MiB));
    write(near.stream, payload);
    near.stream.end();
    await harness.until('it is known', () => server.streams.length === 1);
    await harness.untilSteady(() => connection.unsentBytes);
    const heldMin = 2 * MiB - SLACK_BYTES - aheadBytesMax;
    assert.ok(connection.unsentBytes >= heldMin, `${connection.unsentBytes} bytes are held`);
    const far = defined(server.streams[0], 'the server’s end');
    assert.equal(far.sizeBytes, 0);
    far.stream?.resume();
    await harness.until('it has ended', () => far.fins === 1);
    assert.ok(far.data.equals(payload), 'every byte arrived in order');
    assert.ok(near.drains >= 1);
  });

  it('delivers nothing more once a handler has paused within onData', async () => {
    const harness = current();
    let paused = false;
    let deliveredWhilePaused = 0;
    harness.serve = (far) => {
      far.react = () => {
        if (paused) deliveredWhilePaused += 1;
        paused = true;
        far.stream?.pause();
      };
    };
    const { connection, server } = await harness.open();
    const near = opened(connection);
    write(near.stream, Buffer.alloc(300_000, 1));
    near.stream.end();
    await harness.until('it has ended', () => {
      const far = server.streams[0];
      if (paused && far?.fins === 0) {
        paused = false;
        far.stream?.resume();
      }
      return far?.fins === 1;
    });
    await harness.linger();
    assert.equal(deliveredWhilePaused, 0);
    assert.equal(server.streams[0]?.sizeBytes, 300_000);
  });

  it('delivers what a handler has put back in a later event-loop iteration, before anything else of the stream', async () => {
    const harness = current();
    const received: Buffer[] = [];
    let fins = 0;
    let isReading = false;
    harness.serve = (far) => {
      // The recording handler would count what was put back twice.
      queueMicrotask(() => {
        far.stream?.setHandler({
          ...SILENT_STREAM_HANDLER,
          onData(data, fin) {
            assert.ok(!isReading, 'the rest does not arrive immediately');
            const size = Math.ceil(data.length / 2);
            received.push(Buffer.from(data.subarray(0, size)));
            if (size < data.length) {
              isReading = true;
              far.stream?.putBack(data.subarray(size), fin);
              isReading = false;
            } else if (fin) fins += 1;
          },
        });
        far.stream?.resume();
      });
      far.stream?.pause();
    };
    const { connection } = await harness.open();
    const near = opened(connection);
    const payload = Buffer.from(new Prng('put back').bytes(200_000));
    write(near.stream, payload);
    near.stream.end();
    await harness.until('it has ended', () => fins === 1);
    assert.ok(Buffer.concat(received).equals(payload), 'every byte arrived in order');
    await harness.linger();
    assert.equal(fins, 1);
  });

  it('delivers nothing to a paused handler, not even the end of the stream', async () => {
    const harness = current();
    harness.serve = (far) => {
      far.react = () => far.stream?.pause();
    };
    const { connection, server } = await harness.open();
    const near = opened(connection);
    write(near.stream, 'first');
    await harness.until('the first data is there', () => server.streams[0]?.chunks.length === 1);
    write(near.stream, 'second');
    near.stream.end();
    await harness.linger();
    assert.deepEqual([server.streams[0]?.text, server.streams[0]?.fins], ['first', 0]);
    await harness.until('it has ended', () => {
      server.streams[0]?.stream?.resume();
      return server.streams[0]?.fins === 1;
    });
    assert.equal(server.streams[0]?.text, 'firstsecond');
  });

  it('does not delay other streams while one is paused', async () => {
    const harness = current();
    harness.serve = (far) => {
      if (far.stream?.id === 0) far.stream.pause();
    };
    const { connection, server } = await harness.open();
    const held = opened(connection);
    write(held.stream, Buffer.alloc(harness.pair.streamWindowBytes + 100_000));
    await harness.until('it is known', () => server.streams.length === 1);
    await harness.untilSteady(() => connection.unsentBytes);
    const free = opened(connection);
    write(free.stream, 'passes');
    free.stream.end();
    await harness.until('the other has ended', () => server.streams[1]?.fins === 1);
    assert.equal(server.streams[1]?.text, 'passes');
    assert.equal(server.streams[0]?.sizeBytes, 0);
  });

  it('lets control overtake data and bulk that were written before it on the same connection', async () => {
    const harness = current();
    const { connection, server } = await harness.open();
    const [bulk, data, control] = (['bulk', 'data', 'control'] as const).map((each) => opened(connection, each)) as [
      OpenedStream,
      OpenedStream,
      OpenedStream,
    ];
    const sizeBytes = 4 * MiB;
    let arrivedBefore = -1;
    const total = (): number => server.streams.reduce((sum, each) => sum + each.sizeBytes, 0);
    harness.serve = (far) => {
      if (far.stream?.id !== control.stream.id) return;
      far.react = () => {
        if (arrivedBefore < 0) arrivedBefore = total();
      };
    };
    write(bulk.stream, Buffer.alloc(sizeBytes));
    write(data.stream, Buffer.alloc(sizeBytes));
    write(control.stream, 'urgent');
    for (const { stream } of [bulk, data, control]) stream.end();
    await harness.until(
      'all have ended',
      () => server.streams.length === 3 && server.streams.every((each) => each.fins === 1),
    );
    assert.ok(arrivedBefore >= 0 && arrivedBefore < sizeBytes, `control came after ${arrivedBefore} other bytes`);
  });

  it('lets a stream change its class with bytes waiting on it', async () => {
    const harness = current();
    const { connection, server } = await harness.open();
    const near = opened(connection, 'bulk');
    write(near.stream, Buffer.alloc(500_000));
    near.stream.setClass('control');
    write(near.stream, Buffer.alloc(500_000));
    near.stream.setClass('data');
    near.stream.end();
    assert.equal(near.stream.trafficClass, 'data');
    await harness.until('it has ended', () => server.streams[0]?.fins === 1);
    assert.equal(server.streams[0]?.sizeBytes, 1_000_000);
    server.streams[0]?.stream?.setClass('control');
    assert.equal(server.streams[0]?.stream?.trafficClass, 'control');
  });
}

const MiB = 1024 * 1024;
/** Bytes that a transport may have accepted beyond the window, because they are in packets that it is assembling. */
const SLACK_BYTES = 256 * 1024;
