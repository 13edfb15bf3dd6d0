import { expect } from 'chai';
import { levelPut } from '../../../../../src/metadata/machine/cluster-level.js';
import { VisitBudget } from '../../../../../src/metadata/machine/versions/visit-budget.js';
import type { KvCommand, TxnCommand, TxnStep } from '../../../../../src/metadata/protocol/command.js';
import { prefixRange } from '../../../../../src/metadata/protocol/key-value.js';
import { del, get, KvHarness, put, range } from '../kv-harness.js';

const KEYS = 3_000;
const times = <Item>(length: number, item: Item): Item[] => Array.from({ length }, () => item);
const txn = (...thenOps: TxnStep[]): TxnCommand => ({ type: 'txn', compare: [], thenOps, elseOps: [] });

/** A store with two keys `q/a` before deleted ones, keys `here/`, and a key `hot` with a long history. */
function storeAt(level: number): KvHarness {
  const kv = new KvHarness();
  kv.apply({ command: txn(levelPut({ level, version: '' })), origin: 'cluster', session: undefined });
  for (let at = 0; at < KEYS; at += 1)
    kv.apply(put(`q/gone${at}`, ''), put(`here/${at}`, ''), ...times(2, put('hot', '')));
  kv.apply(del(prefixRange('q/')), put('q/a1', ''), put('q/a2', ''));
  kv.apply(...['1', '2', '3', '4'].map((key) => put(key, 'x'.repeat(1_000_000))));
  return kv;
}

function outcomeOf(kv: KvHarness, command: KvCommand): string {
  const { answer } = kv.apply(command)[0]!;
  return answer.type === 'error' ? answer.reason : 'executed';
}

const COSTLY: Readonly<Record<string, TxnCommand>> = {
  'reads the same deleted keys again and again': txn(put('mark', ''), ...times(127, range('q/'))),
  'deletes them again and again': txn(...times(128, del(prefixRange('q/gone')))),
  'compares them again and again': {
    ...txn(put('mark', '')),
    compare: times(128, { target: 'exists', key: 'q/', range: prefixRange('q/'), operand: true }),
  },
  'deletes the keys at which its reads would stop': txn(
    del(prefixRange('q/a')),
    ...times(127, range('q/', { limit: 1 })),
  ),
  'counts the same keys again and again': txn(...times(2, txn(...times(64, range('here/', { countOnly: true }))))),
  'searches a long history again and again': txn(...times(128, get('hot', { revision: 2 * KEYS }))),
  'copies megabytes by keeping values': txn(...['1', '2', '3', '4'].map((key) => put(key, '', { keepsValue: true }))),
};

describe('metadata/machine: the budget of a transaction', () => {
  let kv: KvHarness;
  before(() => {
    kv = storeAt(4);
  });

  for (const [what, command] of Object.entries(COSTLY)) {
    it(`rejects one that ${what}, and nothing changes`, () => {
      const { revision } = kv.machine;
      expect(outcomeOf(kv, command)).to.equal('KV_TOO_LARGE');
      expect(kv.machine.revision).to.equal(revision);
    });
  }

  it('applies at a member that started from a snapshot', async () => {
    const other = new KvHarness();
    await other.machine.restore(kv.machine.snapshot());
    for (const command of Object.values(COSTLY)) expect(outcomeOf(other, command)).to.equal('KV_TOO_LARGE');
  });

  it('does not apply while directors of earlier versions would execute the command', () => {
    const earlier = storeAt(3);
    for (const command of Object.values(COSTLY)) expect(outcomeOf(earlier, command)).to.equal('executed');
  });

  it('counts neither the other branch, nor keys beyond the limit of a read', () => {
    const command = { ...txn(...times(128, range('q/', { limit: 1 }))), elseOps: times(128, range('q/')) };
    expect(outcomeOf(kv, command)).to.equal('executed');
  });

  it('allows any number of deleted keys in two ranges', () => {
    const budget = new VisitBudget({ count: () => ({ found: 0, skipped: 10_000_000, last: -1 }) });
    budget.spendOn(times(2, range('lock/')));
    expect(() => budget.spendOn([range('lock/')])).to.throw(/compact the history/);
  });
});
