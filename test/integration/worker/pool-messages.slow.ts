import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { type RpcError, silentLogger } from '../../../src/base/index.js';
import { type Implementation, type ServerInterceptor, serviceClient } from '../../../src/rpc/index.js';
import { readErrorBody } from '../../../src/rpc/wire/error-body.js';
import { FLAG, FRAME } from '../../../src/rpc/wire/frame.js';
import { systemClock } from '../../../src/system/index.js';
import { HandlerPools, inProcesses, inThreads } from '../../../src/worker/index.js';
import { assertIdentical, envelope } from '../../unit/rpc/messages/packed/codec.js';
import { frame, framesOf, head, message, open, RawClient } from '../rpc/raw-peer.js';
import { QuicWorld, type WorldOptions } from '../rpc/world.js';
import { Messages, messages, OUTPUTS } from './message-handlers.js';

const HANDLERS = new URL('./message-handlers.js', import.meta.url);
const BYTES_MAX = 400_000;
const VALUES: readonly unknown[] = [
  ...[undefined, null, true, -0, Number.NaN, 2n ** 60n, '', 'Größe 日本語 🙂', '\ud800', Buffer.from('a')],
  { nested: { list: [1, 0.5, { deep: [undefined, null] }], date: new Date(5), map: new Map([[1, new Set([2n])]]) } },
  JSON.parse('{"__proto__":1,"constructor":2,"1000":3}'),
  { vector: new Float32Array([0.5, 2]) },
  Array.from({ length: 2_000 }, (_, at) => at / 7),
  Array.from({ length: 500 }, (_, id) => ({ id, text: `привет ${id}` })),
  { name: 'photo', data: Buffer.alloc(300_000, 7) },
  Buffer.alloc(300_000, 7),
];

function compressed(sizeBytes: number, bytes: Buffer): Buffer {
  const prefix = Buffer.of(1, 0, 0, 0, 0);
  prefix.writeUInt32BE(sizeBytes, 1);
  return Buffer.concat([prefix, gzipSync(bytes)]);
}

const PAYLOADS: readonly (readonly [flags: number, payload: Buffer])[] = [
  [0, message({ rows: [{ a: 1 }, { a: new Set([2]) }] })],
  [FLAG.COMPRESSED, compressed(message('abc').length, message('abc'))],
  [0, Buffer.alloc(0)],
  [0, Buffer.of(0xc1)],
  [0, Buffer.alloc(5_000, 0x91)],
  [0, envelope('c1 00')],
  [FLAG.COMPRESSED, Buffer.of(1)],
  [FLAG.COMPRESSED, compressed(2, message('abcdef'))],
  [FLAG.COMPRESSED, compressed(BYTES_MAX + 1, message('abc'))],
];

/** The value of a call, or what a caller learns from its error. */
function outcomeOf(call: Promise<unknown>): Promise<unknown> {
  return call.catch(describeError);
}

function describeError({ reason, message: text, maybeExecuted, retryable }: RpcError): unknown {
  return { reason, text, maybeExecuted, retryable };
}

/** Makes the same calls for each way to serve the methods. */
async function observe(service: Implementation, options: WorldOptions): Promise<Map<string, unknown>> {
  const world = await QuicWorld.create();
  try {
    world.serve(service, { ...options, limits: { messageBytesMax: BYTES_MAX } });
    const channel = world.channel({ messageBytesMax: BYTES_MAX, compression: options.compression });
    const client = serviceClient(Messages, channel);
    const seen = new Map<string, unknown>();
    for (const [at, value] of VALUES.entries()) {
      assertIdentical(await client.echo(value), value);
      seen.set(`value ${at}`, await client.describe(value));
    }
    assertIdentical(await Array.fromAsync(client.chat(VALUES)), VALUES);
    for (const name of Object.keys(OUTPUTS) as (keyof typeof OUTPUTS)[]) {
      seen.set(`output ${name}`, await outcomeOf(client.output(name)));
      seen.set(`stream ${name}`, await outcomeOf(Array.fromAsync(client.outputs(name))));
    }
    for (const spareBytes of [14, 13, 12, 11]) {
      seen.set(
        `limit ${spareBytes}`,
        await outcomeOf(client.text(BYTES_MAX - spareBytes).then(({ text }) => text.length)),
      );
    }
    seen.set('link', await client.link('https://a.example/b'));
    seen.set('stripped', await client.stripped(null));
    seen.set('counted', await Array.fromAsync(client.counted({ from: 3 })));
    seen.set('raw', await observeRaw(world));
    return seen;
  } finally {
    await world.close();
  }
}

/** A client that knows only MessagePack, and sends invalid messages too, on a lane and on a call's own stream. */
async function observeRaw(world: QuicWorld): Promise<unknown[]> {
  const client = await RawClient.greet(world);
  const lane = client.lane();
  const answers: unknown[] = [];
  for (const [at, [flags, payload]] of PAYLOADS.entries()) {
    const [laneId, streamId] = [2 * at + 1, 2 * at + 2];
    const body = Buffer.concat([head('messages.echo'), payload]);
    client.send(lane, frame(FRAME.REQUEST, FLAG.NAMED | flags, laneId, body));
    await world.until('the answer on the lane', () => framesOf(lane.data).length > at);
    const stream = client.open();
    client.send(stream, open('messages.echo', streamId), frame(FRAME.MESSAGE, flags, streamId, payload));
    await world.until('the answer on the stream', () => framesOf(stream.data).length > 0);
    for (const { type, body: bytes } of [framesOf(lane.data)[at]!, framesOf(stream.data)[0]!]) {
      answers.push(type === FRAME.ERROR ? describeError(readErrorBody(bytes, 0, bytes.length)) : bytes);
    }
  }
  return answers;
}

describe('the messages of a pool', () => {
  const pools = new HandlerPools({ clock: systemClock, logger: silentLogger });
  let pooled: Implementation[];

  before(async () => {
    pooled = await pools.start([
      inThreads(Messages, HANDLERS, { threads: 1 }),
      inProcesses(Messages, HANDLERS, { processes: 1 }),
    ]);
  });

  after(() => pools.close());

  async function expectSameOutcomes(options: WorldOptions): Promise<void> {
    const expected = await observe(messages, options);
    expect(expected.get('limit 14')).to.equal(BYTES_MAX - 14);
    expect(expected.get('limit 11')).to.include({ reason: 'MESSAGE_TOO_LARGE' });
    expect(expected.get('stream privateFields')).to.include({ reason: 'OUTPUT_INVALID' });
    for (const service of pooled) {
      const actual = await observe(service, options);
      for (const [name, outcome] of expected) expect(actual.get(name), name).to.deep.equal(outcome);
    }
  }

  it('have the values, limits and errors of an ordinary handler', () => expectSameOutcomes({}));

  it('are the same with compression', () =>
    expectSameOutcomes({ compression: { algorithm: 'gzip', aboveBytes: 0, streamsAboveBytes: 0 } }));

  it('give a small binary input its own ArrayBuffer', async () => {
    for (const service of pooled) {
      const world = await QuicWorld.create();
      try {
        world.serve(service);
        expect(await serviceClient(Messages, world.channel()).bufferBytes(Buffer.alloc(8))).to.equal(8);
      } finally {
        await world.close();
      }
    }
  });

  it('reach an interceptor as values', async () => {
    const seen: unknown[] = [];
    const record: ServerInterceptor = (next, { name }) => {
      if (name !== 'messages.echo') return next;
      return async (input, context) => {
        const output = await next(input, context);
        seen.push(input, output);
        return output;
      };
    };
    await expectSameOutcomes({ interceptors: [record] });
    const perService = seen.length / 3;
    assertIdentical(seen.slice(perService), [...seen.slice(0, perService), ...seen.slice(0, perService)]);
    expect(perService).to.be.at.least(2 * VALUES.length);
  });
});
