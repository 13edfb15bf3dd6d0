import { mock } from 'node:test';
import { expect } from 'chai';
import { FRAME, STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { sleep } from '../../../src/system/index.js';
import { RecordingConnection } from '../../../src/testing/index.js';
import { framesOf, hello, preamble, RawClient } from './raw-peer.js';
import { QuicWorld } from './world.js';

describe('a server whose fake timers skip an hour while it waits for a hello', () => {
  let world: QuicWorld;

  beforeEach(async () => {
    world = await QuicWorld.create();
  });

  afterEach(() => world.close());

  function skipAnHour() {
    mock.timers.enable({ apis: ['setTimeout', 'setImmediate'] });
    queueMicrotask(() => {
      mock.timers.tick(3_600_000);
      mock.timers.reset();
    });
  }

  for (const helloTimeoutMs of [60_000, Number.POSITIVE_INFINITY]) {
    it(`accepts a hello that arrives within a timeout of ${helloTimeoutMs} ms in real time`, async () => {
      world.serve([], { onAccept: skipAnHour, limits: { helloTimeoutMs } });
      const client = await RawClient.connect(world);
      // This is longer than the real time that other timeouts allow after a skip.
      await sleep(1_000);
      expect(client.closed).to.equal(undefined);
      client.send(client.control, preamble(STREAM_KIND.CONTROL_LANE, 0), hello({}));
      await world.until('the answer to the hello', () => framesOf(client.control.data).length > 0);
      expect(framesOf(client.control.data)[0]).to.include({ type: FRAME.HELLO_ACK });
    });
  }

  it('closes the connection if no hello arrives', async () => {
    world.serve([], { onAccept: skipAnHour, limits: { helloTimeoutMs: 1_000 } });
    const client = new RecordingConnection();
    await world.dial(client);
    await world.until('the close', () => client.closes.length > 0);
    expect(client.closes[0]?.message).to.contain('timed out waiting for the hello');
  });
});
