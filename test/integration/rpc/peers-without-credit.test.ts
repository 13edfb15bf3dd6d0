import { expect } from 'chai';
import { CLOSE_CODES, silentLogger } from '../../../src/base/index.js';
import { clientStream, defineService, implement, serverStream, serviceClient, unary } from '../../../src/rpc/index.js';
import { FRAME, STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { testIdentity } from '../../../src/testing/index.js';
import { LateServer } from './late-server.js';
import { frame, framesOf, hello, message, open, preamble, RawClient, request } from './raw-peer.js';
import { failureOf, MemoryWorld } from './world.js';

const Media = defineService('media', {
  ask: unary<null, number>(),
  ticks: serverStream<null, number>(),
  upload: clientStream<Uint8Array, number>(),
});

describe('a peer whose hello has no windowBytes', () => {
  let world: MemoryWorld;
  let calls: number;
  let ticks: number;
  let beginReading: () => void;
  let warnings: string[];
  const logger = { ...silentLogger, warn: (fields: object) => void warnings.push(JSON.stringify(fields)) };

  beforeEach(() => {
    world = new MemoryWorld();
    calls = 0;
    ticks = 0;
    warnings = [];
  });
  afterEach(() => world.close());

  function serve() {
    const media = implement(Media, {
      ask: () => ++calls,
      async *ticks() {
        for (;;) {
          yield ++ticks;
          await new Promise<void>((resolve) => world.clock.setTimer(10, resolve));
        }
      },
      async upload(chunks) {
        await new Promise<void>((resolve) => {
          beginReading = resolve;
        });
        for await (const _ of chunks) calls += 1;
        return calls;
      },
    });
    world.serve(media, { logger });
  }

  it('stops and continues a handler with PAUSE and CONTINUE if it is a client', async () => {
    serve();
    const client = await RawClient.greet(world);
    const call = client.open();
    client.send(call, open('media.ticks', 1), frame(FRAME.MESSAGE, 0, 1, message(null)));
    call.stream.end();
    await world.until('some ticks', () => ticks > 3);
    client.send(client.control, frame(FRAME.PAUSE, 0, 1));
    await world.pass(100);
    const paused = ticks;
    await world.pass(1_000);
    expect(ticks).to.equal(paused);
    client.send(client.control, frame(FRAME.CONTINUE, 0, 1));
    await world.until('more ticks', () => ticks > paused + 3);
  });

  it('is slowed by the transport while its upload is not read if it is a client', async () => {
    serve();
    const client = await RawClient.greet(world);
    const call = client.open();
    const chunk = frame(FRAME.MESSAGE, 0, 1, message(Buffer.alloc(100_000)));
    client.send(call, open('media.upload', 1), ...Array(100).fill(chunk));
    call.stream.end();
    await world.pass(2_000);
    expect(call.stream.out.length).to.be.above(50 * 100_000);
    beginReading();
    await world.until('the reply', () => framesOf(call.data).some(({ type }) => type === FRAME.END));
    expect(calls).to.equal(100);
  });

  for (const role of ['director', 'worker'] as const) {
    it(`is refused with the upgrade path before any call runs if it is a ${role}`, async () => {
      serve();
      const clientEndpoint = world.network.createEndpoint({ identity: testIdentity(role, 'n1') });
      const node = await RawClient.connect({ clientEndpoint, target: world.target, until: world.until.bind(world) });
      const greeting = hello({ role, id: 'n1' });
      node.send(node.control, preamble(STREAM_KIND.CONTROL_LANE, 0), greeting, request('media.ask', 1, null));
      await world.until('the close', () => node.closed !== undefined);
      const advice = `the ${role} n1 runs a Flotilla before 0.7.0: upgrade it;`;
      expect(node.closed?.code).to.equal(CLOSE_CODES.VERSION_UNSUPPORTED);
      expect(node.closed?.message).to.include(advice);
      expect(warnings.join()).to.include(advice);
      expect(calls).to.equal(0);
    });
  }

  it('fails calls with the upgrade path if it is a server', async () => {
    const server = new LateServer(world);
    const call = serviceClient(Media, world.channel()).ask(null);
    call.catch(() => undefined);
    await world.until('the request', () => server.messages().length > 0);
    server.greet([], { windowBytes: undefined });
    const error = await world.run(failureOf(call));
    expect(error).to.include({ reason: 'UNAUTHENTICATED', maybeExecuted: true });
    expect(error.message).to.include('the worker w1 runs a Flotilla before 0.7.0: upgrade');
  });
});
