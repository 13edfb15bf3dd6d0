import { crc32 } from 'node:zlib';
import { expect } from 'chai';
import { Prng, RpcError } from '../../../../src/base/index.js';
import {
  decodeReply,
  encodeRequest,
  KeyLimits,
  type KvCommand,
  KvMachine,
  type PutOp,
  prefixRange,
} from '../../../../src/metadata/index.js';
import { logIndex } from '../../../../src/raft/core/ids.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('a size limit for the metadata keys under a prefix', () => {
  let clock: SimulatedClock;
  let machine: KvMachine;
  let limits: KeyLimits;

  const apply = (...commands: readonly KvCommand[]): void => {
    const requests = commands.map((command) => encodeRequest({ command, origin: 'cluster', session: undefined }));
    machine.apply(logIndex(1), requests);
  };
  const newLimits = (): KeyLimits => {
    const execute = async (command: KvCommand) => {
      const request = encodeRequest({ command, origin: 'cluster', session: undefined });
      return decodeReply(machine.apply(logIndex(1), [request])[0] as Uint8Array);
    };
    return new KeyLimits(
      {
        machine,
        execute,
        group: { readBarrier: () => Promise.resolve() },
        watch: (options, wake, origin = 'cluster') => machine.watch(options, wake, origin),
      },
      clock,
    );
  };
  const put = (key: string, bytes: number): PutOp => {
    return { type: 'put', key, value: Buffer.alloc(bytes), lease: 0, returnPrevious: false };
  };
  const txn = (thenOps: readonly PutOp[]): KvCommand => ({ type: 'txn', compare: [], thenOps, elseOps: [] });
  const outcome = (command: KvCommand): string => {
    try {
      limits.check(command);
      return 'accepted';
    } catch (error) {
      return RpcError.from(error).reason;
    }
  };

  beforeEach(() => {
    clock = new SimulatedClock();
    machine = new KvMachine(crc32);
    limits = newLimits();
  });
  afterEach(() => limits.close());

  it('rejects what would exceed it, and nothing else', async () => {
    apply(put('shop/a', 94), put('other', 5_000));
    await limits.set('shop/', { bytesMax: 300, keysMax: 3 });
    await clock.advance(10);
    expect(limits.all).to.deep.equal([{ prefix: 'shop/', bytesMax: 300, keysMax: 3, bytes: 100, keys: 1 }]);
    expect(outcome(put('shop/b', 195))).to.equal('KV_FULL');
    expect(outcome(put('other', 9_000))).to.equal('accepted');
    expect(outcome(put('shop/a', 294)), 'it replaces the value').to.equal('accepted');
    apply(put('shop/a', 294));
    expect(outcome(put('shop/a', 294))).to.equal('accepted');
    expect(outcome(put('shop/a', 295))).to.equal('KV_FULL');
    apply({ type: 'delete', range: prefixRange('shop/'), returnPrevious: false });
    expect(outcome(txn([put('shop/1', 1), put('shop/2', 1), put('shop/3', 1)]))).to.equal('accepted');
    apply(txn([put('shop/1', 1), put('shop/2', 1), put('shop/3', 1)]));
    expect(outcome(put('shop/4', 0))).to.equal('KV_FULL');
    await limits.set('shop/', { keysMax: 1 });
    expect([outcome(put('shop/1', 500)), outcome(put('shop/4', 1))]).to.deep.equal(['accepted', 'KV_FULL']);
    await limits.set('shop/', undefined);
    expect([limits.isEmpty, outcome(put('shop/4', 5_000))]).to.deep.equal([true, 'accepted']);
  });

  it('cannot be set for a pattern, which would limit nothing, but can be removed from one', async () => {
    const error = await limits.set('shop/*', { keysMax: 1 }).catch((thrown: unknown) => thrown);
    expect(error).to.include({ reason: 'INPUT_INVALID' });
    await limits.set('shop/*', undefined);
    expect(limits.isEmpty).to.equal(true);
  });

  it('counts accepted writes that have not been executed, but none of them forever', async () => {
    apply(put('a', 99));
    await limits.set('', { bytesMax: 1_000 });
    await clock.advance(10);
    const accepted = Array.from({ length: 100 }, (_, at) => outcome(put(`b${at}`, 100))).filter(
      (is) => is === 'accepted',
    );
    expect(accepted).to.have.length(8);
    expect(outcome(put('b0', 100)), 'a repetition').to.equal('accepted');
    await clock.advance(2_000);
    expect(outcome(put('c', 800)), 'when they must have been refused').to.equal('accepted');
  });

  it('applies to the usage counted so far while the keys are still being counted', async () => {
    apply(...Array.from({ length: 1_200 }, (_, at) => put(`k${at}`, 1)));
    await limits.set('k', { keysMax: 400 });
    const seen: string[] = [];
    for (let turn = 0; turn < 3; turn += 1) {
      clock.step();
      seen.push(`${limits.all[0]?.keys} ${outcome(put('k-new', 1))}`);
    }
    expect(seen).to.deep.equal(['500 KV_FULL', '1000 KV_FULL', '1200 KV_FULL']);
  });

  it('tracks the usage of the keys through any changes, compactions and snapshots', async () => {
    const random = new Prng('key limits');
    const any = (max: number): number => random.next() % max;
    apply(...Array.from({ length: 3_000 }, (_, at) => put(`k${at}`, any(50))));
    await limits.set('k1', { bytesMax: 1 });
    for (let round = 0; round < 300; round += 1) {
      const commands = Array.from({ length: 1 + any(20) }, (): KvCommand => {
        const key = `k${any(3_000)}`;
        if (any(4) === 0) return { type: 'delete', range: prefixRange(key), returnPrevious: false };
        if (any(4) === 0) return txn([put(key, any(100)), put(`k1${any(9)}`, any(100))].slice(any(2)));
        if (any(40) === 0) return { type: 'compact', revision: machine.revision };
        return put(key, any(100));
      });
      apply(...commands);
      if (any(3) === 0) await clock.advance(1);
      if (round === 200) await machine.restore(machine.snapshot());
    }
    await clock.advance(100);
    const op = { type: 'range', limit: 0, revision: 0, keysOnly: false, countOnly: false } as const;
    const { items } = machine.range({ ...op, range: prefixRange('k1') });
    const bytes = items.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    expect(limits.all[0]).to.include({ keys: items.length, bytes });
    expect(items.length).to.be.above(100);
  });
});
