import { expect } from 'chai';
import * as fc from 'fast-check';
import { LIMITS } from '../../../../src/base/index.js';
import { transactionResultOf } from '../../../../src/metadata/client/transaction.js';
import type { Comparison, KvCommand, TxnCommand, TxnStep } from '../../../../src/metadata/index.js';
import { joinAnswer, SPLIT_OUTDATED, splitRanges } from '../../../../src/metadata/machine/split-ranges.js';
import type { KvAnswer, TxnReply } from '../../../../src/metadata/protocol/reply.js';
import { del, KvHarness, put, range } from './kv-harness.js';

const ORDINARY = ['a', 'b', 'flotilla', 'flotilla.', 'flotilla0', 'y', 'z'];
const OWN = ['flotilla/', 'flotilla/actors/a', 'flotilla/z'];

const txn = (thenOps: readonly TxnStep[], compare: readonly Comparison[] = []): TxnCommand => ({
  type: 'txn',
  compare,
  thenOps,
  elseOps: thenOps.slice(1),
});

function storeWith(keys: readonly string[], value = 'x'): KvHarness {
  const store = new KvHarness().atLevel(5);
  store.apply(txn([put('b', 'first'), ...keys.filter((key) => key !== 'b').map((key) => put(key, value))]));
  return store;
}

/** Executes a command as a director does. */
function execute(store: KvHarness, command: KvCommand): KvAnswer {
  return joinAnswer(command, store.apply(splitRanges(command, store.machine) ?? command)[0]!.answer);
}

const bound = fc.constantFrom('', ...ORDINARY, ...OWN);
const wideRange = fc
  .record({ from: bound, to: fc.option(bound, { nil: undefined }) })
  .filter(({ from, to }) => to === undefined || (from < to && !(from >= 'flotilla/' && to <= 'flotilla0')));
const read = fc
  .tuple(wideRange, fc.record({ limit: fc.nat(6), countOnly: fc.boolean(), countsAll: fc.boolean() }))
  .map(([keys, options]) => range(keys, options));
const op = fc.oneof(
  read,
  fc.tuple(wideRange, fc.boolean()).map(([keys, returnPrevious]) => del(keys, { returnPrevious })),
);
const comparison = fc
  .tuple(wideRange, fc.constantFrom(...(['=', '!=', '<', '>'] as const)), fc.nat(1))
  .map(
    ([keys, operator, operand]): Comparison => ({ target: 'version', key: keys.from, range: keys, operator, operand }),
  );
const transaction = (step: fc.Arbitrary<TxnStep>) =>
  fc.tuple(fc.array(step, { maxLength: 3 }), fc.array(comparison, { maxLength: 1 })).map(([ops, ifs]) => txn(ops, ifs));

describe('metadata: a range that does not name Flotilla’s own keys', () => {
  it('has the answer that it would have without them, and leaves them as they are', async () => {
    const command = fc.oneof(op, transaction(fc.oneof(op, transaction(op))));
    await fc.assert(
      fc.property(fc.subarray(ORDINARY), command, (keys, asked) => {
        const store = storeWith([...keys, ...OWN]);
        expect(execute(store, asked)).to.deep.equal(storeWith(keys).apply(asked)[0]!.answer);
        expect(store.machine.range(range('flotilla/')).count).to.equal(OWN.length);
      }),
      { numRuns: 500 },
    );
  });

  it('has that answer also without a log entry', async () => {
    await fc.assert(
      fc.property(fc.subarray(ORDINARY), read, transaction(read), (keys, one, several) => {
        const [{ machine }, plain] = [storeWith([...keys, ...OWN]), storeWith(keys)];
        expect(machine.range(one)).to.deep.equal(plain.apply(one)[0]!.answer);
        expect(machine.read(several)).to.deep.equal(plain.apply(several)[0]!.answer);
        expect(machine.countKeys(one.range, 100, 0).found).to.equal(plain.machine.countKeys(one.range, 100, 0).found);
      }),
      { numRuns: 300 },
    );
  });

  it('is split in a transaction that has it only in the other branch', () => {
    const store = storeWith(OWN);
    const compare = [{ target: 'exists', key: 'b', operand: false }] as const;
    execute(store, { type: 'txn', compare, thenOps: [], elseOps: [del({ from: '', to: undefined })] });
    expect([store.value('b'), store.value('flotilla/z')]).to.deep.equal([undefined, 'x']);
  });

  it('keeps the largest transaction within the limits of the first feature level', () => {
    const steps = Array<TxnStep>(LIMITS.kvTxnOpsMax).fill(del({ from: '', to: undefined }));
    const compare = Array<Comparison>(LIMITS.kvTxnOpsMax).fill({ target: 'exists', key: 'b', operand: false });
    const answer = execute(new KvHarness(), { type: 'txn', compare, thenOps: steps, elseOps: steps });
    expect(answer).to.have.property('replies').with.length(LIMITS.kvTxnOpsMax);
  });

  it('fails as maybe executed if a director returns the answer without joining it', () => {
    const store = storeWith(ORDINARY);
    const { answer } = store.apply(splitRanges(txn([del({ from: '', to: undefined })]), store.machine)!)[0]!;
    expect(() => transactionResultOf(answer as TxnReply, 1))
      .to.throw()
      .with.property('maybeExecuted', true);
  });

  it('returns no more than fits into one reply', () => {
    const store = storeWith([]);
    const large = 'x'.repeat(LIMITS.kvReplyBytesMax * 0.6);
    for (const key of ['a', 'z']) store.apply(put(key, large));
    expect(store.machine.range(range(''))).to.include({ count: 2, more: true });
    const answer = execute(store, del({ from: '', to: undefined }, { returnPrevious: true }));
    expect(answer).to.include({ deleted: 3 }).and.have.property('previous').with.length(2);
  });

  it('executes nothing if a compared part has got its first key or lost its last one since the split', () => {
    const keys = { from: 'a', to: undefined };
    const command = txn([put('c', 'x')], [{ target: 'version', key: 'a', range: keys, operator: '>', operand: 0 }]);
    for (const change of [put('z', 'x'), del('b')]) {
      const store = storeWith(OWN);
      const [, reply] = store.apply(change, splitRanges(command, store.machine)!);
      expect([joinAnswer(command, reply!.answer), store.value('c')]).to.deep.equal([SPLIT_OUTDATED, undefined]);
    }
  });
});
