import { deepStrictEqual } from 'node:assert';
import { expect } from 'chai';
import { hashOf } from '../../../../src/base/hash-flooding.js';
import { RpcError } from '../../../../src/base/index.js';
import { parseMessage, stringifyMessage } from '../../../../src/http/browser/index.js';
import { publicError } from '../../../../src/http/errors.js';
import { failureReport } from '../../../../src/jobs/runner/failure-report.js';
import { captureMessage } from '../../../../src/rpc/messages/encoding.js';
import { tooLarge } from '../../../../src/rpc/messages/payload.js';
import { dialectOf, FEATURES } from '../../../../src/rpc/wire/hello.js';
import { isPackedMessage, received, sent } from './packed/codec.js';

const CURRENT = dialectOf({ features: FEATURES });
const EARLIER = dialectOf({ features: FEATURES.filter((name) => name !== 'number-keys') });
const IDS: Record<string, (at: number) => number | bigint> = {
  'sequential ids': (at) => at,
  'negative ids with gaps': (at) => -1_024 * (at + 1),
  timestamps: (at) => 1.7e12 + 1_000 * at,
  'scattered ids': (at) => Math.floor(Math.sin(at) * 2 ** 40),
  'bigint ids': (at) => 2n ** 60n + (BigInt(at) << 22n),
  'negative bigints': (at) => BigInt(-at),
};
const numbers = (length: number) => Array.from({ length }, (_, at) => at);
const marked = (mark: number, items: unknown[]) => Buffer.concat([Buffer.of(0xd4, mark, 0), sent(items, 3)]);

describe('a Set or Map with many numeric keys', () => {
  for (const [kind, idAt] of Object.entries(IDS)) {
    it(`is accepted with ${kind}`, () => {
      const ids = numbers(3_000).map(idAt);
      const value = [new Set(ids), new Map(ids.map((id) => [id, 0]))];
      deepStrictEqual(received(sent(value, CURRENT)), value);
      deepStrictEqual(parseMessage(stringifyMessage(value)), value);
    });

    it(`is rejected with ${kind} that collide`, () => {
      const ids = colliding(idAt, 2_049);
      const why = 'a Set or Map has 2049 keys with colliding hashes';
      expect(() => received(marked(0x73, ids))).to.throw(RpcError, why);
      expect(() =>
        received(
          marked(
            0x6d,
            ids.flatMap((id) => [id, null]),
          ),
        ),
      ).to.throw(RpcError, why);
      expect(() => parseMessage(stringifyMessage(new Set(ids)))).to.throw(TypeError, why);
      expect(() => sent(new Set(ids), CURRENT))
        .to.throw(RpcError, why)
        .with.property('reason', 'INPUT_INVALID');
    });
  }

  it('is checked with the hash functions of this version of V8', () => {
    // V8 does not expose a hash. These keys take more than 10 times as long if they really collide.
    for (const idAt of [Number, (at: number) => 1.7e12 + at, (at: number) => BigInt(-at)]) {
      expect(buildMs(colliding(idAt, 1_024, 256))).to.be.above(3 * buildMs(numbers(1_024).map((at) => idAt(at))));
    }
  });

  it('may have colliding keys within the limits without number-keys only', () => {
    const set = new Set(colliding(Number, 2_000));
    expect(received(marked(0x73, [...set]))).to.have.property('size', 2_000);
    expect(() => sent(Array(4).fill(set), CURRENT)).to.throw('colliding hashes');
  });

  it('is not sent to a peer without number-keys, and the error names the count and the limit, also at the gateway', () => {
    const cases = [
      [
        new Set(numbers(3_000)),
        'a Set or Map of 3,000 entries with numeric keys, but the limit of this receiver is 2,048',
      ],
      [Array(4).fill(new Set(numbers(2_000))), 'values that count as 512,021, but the limit is 500,000'],
    ] as const;
    for (const [ids, excess] of cases) {
      const message = captureMessage({ ids }, { name: 'shop.order' });
      deepStrictEqual(received(sent(message, CURRENT)), { ids });
      expect(() => sent(message, EARLIER))
        .to.throw(RpcError, `the input has ${excess} (input.ids`)
        .that.satisfies((error: RpcError) => publicError(error).message === error.message);
    }
  });

  it('gets its size and the limit from the gateway if it has too many bytes', () => {
    const error = tooLarge(5_000, 4_096);
    expect(publicError(error).message).to.include('a message of 5000 bytes is larger than the 4096 bytes allowed');
    // It may be about a reply, and name its keys.
    expect(publicError(error.asMaybeExecuted()).message).not.to.include('5000');
  });

  it("leaves them out of a job's error, whose record an earlier director must decode", () => {
    const detailsOf = (count: number) =>
      failureReport('token', new RpcError('NOT_FOUND', 'unknown ids', { details: new Set(numbers(count)) }), undefined)
        .error.details;
    expect(detailsOf(2_000)).to.have.length(2_000);
    expect(detailsOf(2_100)).to.have.all.keys('omitted');
  });

  it('counts 4 values for each number in a large Set', () => {
    expect(() => sent(new Set(numbers(130_000)), CURRENT)).to.throw('count as 520,004, but the limit is 500,000');
  });

  it('does not stop other messages from being packed', () => {
    for (const dialect of [EARLIER, CURRENT]) expect(isPackedMessage(sent({ a: 1 }, dialect))).to.equal(true);
  });
});

/** The fastest of many tries, which a busy machine does not change. */
function buildMs(keys: readonly unknown[]): number {
  const tries = numbers(20).map(() => {
    const startMs = performance.now();
    new Set(keys);
    return performance.now() - startMs;
  });
  return Math.min(...tries);
}

function colliding(idAt: (at: number) => number | bigint, count: number, buckets = 16): unknown[] {
  const ids: unknown[] = [];
  for (let at = 0; ids.length < count; at++) if (hashOf(idAt(at)) % buckets === 0) ids.push(idAt(at));
  return ids;
}
