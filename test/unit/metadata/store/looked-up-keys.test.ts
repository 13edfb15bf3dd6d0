import { expect } from 'chai';
import { KvMachine } from '../../../../src/metadata/machine/kv-machine.js';
import type { KvCommand, RangeOp } from '../../../../src/metadata/protocol/command.js';
import { encodeRequest } from '../../../../src/metadata/protocol/command-codec.js';
import { prefixRange } from '../../../../src/metadata/protocol/key-value.js';
import { lookedUpKeys, MANY_KEYS } from '../../../../src/metadata/store/command-cost.js';
import type { LogIndex } from '../../../../src/raft/index.js';

const KEYS = 2_000;

describe('the keys that a command looks up', () => {
  const machine = new KvMachine(() => 0);
  const apply = (command: KvCommand) =>
    machine.apply(1 as LogIndex, [encodeRequest({ command, origin: 'user', session: undefined })]);
  const remove = { type: 'delete', range: prefixRange('gone/'), returnPrevious: false } as const;
  const read = (prefix: string, changes?: Partial<RangeOp>): RangeOp => ({
    type: 'range',
    range: prefixRange(prefix),
    limit: 0,
    revision: 0,
    keysOnly: false,
    countOnly: false,
    ...changes,
  });
  const repeated = (length: number, op: RangeOp | typeof remove): KvCommand => ({
    type: 'txn',
    compare: [],
    elseOps: [],
    thenOps: Array.from({ length }, () => op),
  });

  before(() => {
    for (const prefix of ['gone/', 'here/']) {
      for (let at = 0; at < KEYS; at += 1) {
        apply({ type: 'put', key: prefix + at, value: Buffer.of(1), lease: 0, returnPrevious: false });
      }
    }
    apply(remove);
  });

  it('include the deleted ones in its ranges', () => {
    expect([read('gone/'), remove].map((command) => lookedUpKeys(command, machine))).to.deep.equal([KEYS, KEYS]);
  });

  it('are counted no further once they are many, unless the state machine has no budget yet', () => {
    const upgraded = Object.create(machine, { level: { value: 4 } }) as KvMachine;
    for (const op of [read('gone/'), read('gone/', { limit: 1 }), remove]) {
      expect(() => lookedUpKeys(repeated(128, op), machine)).to.throw(/visits more than/);
      expect(lookedUpKeys(repeated(128, op), upgraded)).to.be.within(MANY_KEYS, MANY_KEYS + KEYS);
    }
  });

  it('are those of the revision that it reads', () => {
    expect(() => lookedUpKeys(repeated(20, read('gone/', { revision: KEYS })), machine)).to.throw(/reads or counts/);
  });

  it('are counted no further than the limit of a read', () => {
    expect(lookedUpKeys(read('here/', { limit: 1 }), machine)).to.be.below(KEYS);
  });

  it('are not 0 for an empty range, which may be full when the command is executed', () => {
    expect(lookedUpKeys(read('empty/'), machine)).to.equal(1_000);
  });

  it('include those of a lease that it revokes', () => {
    apply({ type: 'createLease', lease: 7, ttlMs: 1_000, nowMs: 0 });
    for (const key of ['a', 'b']) apply({ type: 'put', key, value: Buffer.of(1), lease: 7, returnPrevious: false });
    expect(lookedUpKeys({ type: 'revokeLease', lease: 7 }, machine)).to.equal(2);
  });
});
