import { expect } from 'chai';
import * as fc from 'fast-check';
import { decodeByteList, encodeByteList, LIMITS, Prng } from '../../../../src/base/index.js';
import { encodeRequest, type KvCommand, prefixRange, singleKey, type TxnStep } from '../../../../src/metadata/index.js';
import { checkRequest } from '../../../../src/metadata/machine/check-command.js';
import { execute } from '../../../../src/metadata/machine/execute.js';
import { executeInSteps } from '../../../../src/metadata/machine/execute-in-steps.js';
import { hashState } from '../../../../src/metadata/machine/snapshot-codec.js';
import { KvState } from '../../../../src/metadata/machine/state.js';
import { runSteps, sortInSteps } from '../../../../src/metadata/machine/versions/steps.js';
import type { KvWatch } from '../../../../src/metadata/machine/watch.js';
import type { KvRequest } from '../../../../src/metadata/protocol/command.js';
import { rejectionOf } from '../../../../src/metadata/protocol/rejection.js';
import type { KvAnswer } from '../../../../src/metadata/protocol/reply.js';
import { decodeReply } from '../../../../src/metadata/protocol/reply-codec.js';
import type { WatchEvent } from '../../../../src/metadata/protocol/watch-event.js';
import type { LogIndex } from '../../../../src/raft/index.js';
import { command } from './kv-commands.js';
import { asRequest, del, KvHarness, put, range } from './kv-harness.js';

const KEYS = 21_000;
const ALL = prefixRange('k/');
const txn = (thenOps: TxnStep[]): KvCommand => ({ type: 'txn', compare: [], thenOps, elseOps: [] });

/** A store at level 5 with {@link KEYS} keys, which were not written in key order. */
function filled(withLease = false): { kv: KvHarness; lease: number } {
  const kv = new KvHarness().atLevel(5);
  const lease = withLease ? kv.grant(1_000, 0) : 0;
  for (let from = 0; from < KEYS; from += 3_000) {
    kv.answer('txn', txn(Array.from({ length: 3_000 }, (_, at) => put(`k/${from + at}`, 'v', { lease }))));
  }
  return { kv, lease };
}

/** Applies an entry, and calls `between` between its steps. Returns the answers. */
function inSteps(kv: KvHarness, commands: readonly KvCommand[], between: () => void): KvAnswer[] {
  const list = encodeByteList(commands.map((one) => encodeRequest(asRequest(one))));
  const steps = kv.machine.applyInSteps(1 as LogIndex, list, true);
  if (steps instanceof Uint8Array) throw new Error('expected: steps');
  let pauses = 0;
  let step = steps.next();
  for (; step.done !== true; step = steps.next(), pauses += 1) between();
  expect(pauses).to.be.at.least(2);
  return decodeByteList(step.value)!.map((reply) => decodeReply(reply).answer);
}

function countOf(kv: KvHarness): number {
  return kv.machine.range(range(ALL, { countOnly: true })).count;
}

function drain(watch: KvWatch): WatchEvent[] {
  for (const events: WatchEvent[] = []; ;) {
    const answer = watch.poll(1_000);
    if (answer.type === 'compacted') throw new Error(`compacted: ${answer.oldestRevision}`);
    events.push(...answer.events);
    if (!answer.more) return events;
  }
}

describe('metadata/machine: commands with very many keys', () => {
  it('are atomic for reads and watches between their steps, and keep their place in the entry', () => {
    const { kv } = filled();
    const first = kv.machine.revision + 1;
    const watches = [ALL, singleKey('k/0'), singleKey('new')].map((keys) =>
      kv.machine.watch({ range: keys, fromRevision: first }, () => undefined),
    );
    const seen = watches.map(drain);
    const poll = (): number[] => watches.map((watch, at) => seen[at]!.push(...drain(watch)));
    const large = txn([put('new', '1'), del(ALL), range(ALL, { countOnly: true })]);
    const answers = inSteps(kv, [put('k/0', 'before'), large, put('k/0', 'after')], () => {
      expect([kv.machine.revision, countOf(kv), kv.value('k/0'), kv.value('new')]).to.deep.equal([
        first,
        KEYS,
        'before',
        undefined,
      ]);
      expect(poll()).to.deep.equal([1, 1, 0]);
    });
    expect(answers[1]).to.deep.nested.include({ 'replies[1].deleted': KEYS, 'replies[2].count': 0 });
    expect(kv.contents()).to.deep.equal(['k/0=after', 'new=1']);
    expect(poll()).to.deep.equal([KEYS + 2, 3, 1]);
    expect(new Set(seen[0]!.slice(1, -1).map(({ revision }) => revision))).to.deep.equal(new Set([first + 1]));
  });

  for (const type of ['revokeLease', 'expireLeases'] as const) {
    it(`include ${type}, whose lease has all its keys until the last step`, async () => {
      const { kv, lease } = filled(true);
      const other = await kv.restored();
      const ending = { type, lease, nowMs: 5_000 };
      inSteps(kv, [ending], () => {
        expect(kv.machine.read({ type: 'timeToLive', lease, withKeys: true })).to.have.nested.property(
          'keys.length',
          KEYS,
        );
      });
      expect([countOf(kv), kv.machine.leaseCount]).to.deep.equal([0, 0]);
      other.apply(ending);
      expect(other.machine.stateHash()).to.equal(kv.machine.stateHash());
      expect((await kv.restored()).machine.stateHash()).to.equal(kv.machine.stateHash());
    });
  }

  it('change nothing when a comparison fails for the last key, an operation is rejected, or the same keys are visited too often', () => {
    const { kv } = filled();
    kv.apply(put('k/z', '1'), put('k/z', '2'));
    const compare = [{ target: 'version', key: ALL.from, range: ALL, operator: '=', operand: 1 }] as const;
    const hash = kv.machine.stateHash();
    expect(kv.answer('txn', { type: 'txn', compare, thenOps: [del(ALL)], elseOps: [] }).succeeded).to.equal(false);
    expect(kv.refusal(txn([del(ALL), put('x', '', { lease: 5 })]))).to.equal('KV_LEASE_UNKNOWN');
    expect(kv.refusal(txn(Array.from({ length: 100 }, () => del(ALL))))).to.equal('KV_TOO_LARGE');
    expect(kv.machine.stateHash()).to.equal(hash);
  });

  it('reach a watch in parts if it asks for that, and their history is reclaimed in steps', () => {
    const { kv } = filled();
    const revision = kv.apply(del(ALL))[0]!.revision;
    const watch = kv.machine.watch({ range: ALL, fromRevision: revision, splitsRevisions: true }, () => undefined);
    expect(watch.poll(1_000)).to.deep.nested.include({ revision: revision - 1, more: true, 'events.length': 5_000 });
    expect(drain(watch)).to.have.length(KEYS - 5_000);
    kv.apply(put('a', '1'), put('a', '2'), put('a', '3'));
    const compaction = { type: 'compact', revision: revision + 3 } as const;
    kv.apply(compaction);
    for (let count = 0; count < 20; count += 1) kv.apply(put(`b${count}`, ''));
    expect(kv.machine.historyBytes, 'a put leaves the large revision').to.be.above(KEYS);
    inSteps(kv, [compaction], () => expect(countOf(kv)).to.equal(0));
    kv.apply(compaction);
    expect([kv.machine.isReclaiming, kv.machine.historyBytes]).to.deep.equal([false, 0]);
  });

  it('leave deleted keys that later commands skip in steps, and reads in pages', () => {
    const { kv } = filled();
    kv.apply(txn(Array.from({ length: 15_000 }, (_, at) => put(`k/more${at}`, ''))), del(ALL), put('k/z', 'last'));
    const first = kv.machine.range(range(ALL, { skippedMax: 30_000 }));
    expect(first).to.deep.include({ items: [], more: true });
    const rest = range({ from: first.next!, to: ALL.to }, { skippedMax: 30_000, countOnly: true });
    expect(kv.machine.range(rest)).to.include({ count: 1, more: false });
    expect(inSteps(kv, [del(ALL)], () => undefined)[0]).to.include({ deleted: 1 });
  });

  it('have the same effect and reply in steps as in a single pass', async () => {
    await fc.assert(
      fc.property(fc.array(command, { maxLength: 40 }), (commands) => {
        const [once, stepped] = [new KvState(), new KvState()];
        const answerOf = (state: KvState, request: KvRequest, run: () => KvAnswer): KvAnswer => {
          try {
            checkRequest(request);
            return run();
          } catch (error) {
            return rejectionOf(error);
          } finally {
            state.store.commit();
          }
        };
        for (const request of commands.map(asRequest)) {
          const atOnce = (state: KvState): KvAnswer => execute(state, request, 5);
          const inSteps = (): KvAnswer => runSteps(executeInSteps(stepped, request));
          const hasRanges = ['txn', 'delete', 'range'].includes(request.command.type);
          const expected = answerOf(once, request, () => atOnce(once));
          expect(answerOf(stepped, request, hasRanges ? inSteps : () => atOnce(stepped))).to.deep.equal(expected);
        }
        expect(hashState(stepped)).to.equal(hashState(once));
      }),
    );
  });

  it('are sorted in steps', () => {
    const random = new Prng(1);
    const items = Array.from({ length: 45_000 }, () => random.int(30_000));
    const sorted = runSteps(sortInSteps(items, (a, b) => a - b));
    expect(sorted.join() === items.sort((a, b) => a - b).join()).to.equal(true);
  });
});

describe('metadata/machine: feature level 5', () => {
  const puts = (count: number): TxnStep[] => Array.from({ length: count }, (_, at) => put(`k/${at}`, ''));
  const outcomeOf = (kv: KvHarness, one: KvCommand): string => {
    const { answer } = kv.apply(one)[0]!;
    return answer.type === 'error' ? answer.reason : 'executed';
  };

  it('allows what earlier entries of the same log are rejected for', () => {
    const kv = new KvHarness().atLevel(4);
    const lease = kv.grant(1_000, 0);
    for (let at = 0; at < LIMITS.kvDeletedKeysMax; at += 1) kv.apply(put(`many/${at}`, '', { lease }));
    kv.apply(put('many/more', ''));
    const large = [
      put('leased', '', { lease }),
      del(prefixRange('many/')),
      put('value', 'x'.repeat(LIMITS.kvLargeValueBytesMax)),
      txn(puts(LIMITS.kvTxnOpsMax + 1)),
      txn(puts(LIMITS.kvTxnStepsMax + 1)),
    ];
    expect(large.map((one) => outcomeOf(kv, one))).to.deep.equal(large.map(() => 'KV_TOO_LARGE'));
    kv.atLevel(5);
    expect(large.map((one) => outcomeOf(kv, one))).to.deep.equal(large.map(() => 'executed'));
    expect(outcomeOf(kv, put('value', 'x'.repeat(LIMITS.kvLargeValueBytesMax + 1)))).to.equal('KV_TOO_LARGE');
  });

  it('rejects a large transaction that writes a key twice', () => {
    const kv = new KvHarness().atLevel(5);
    const either: TxnStep = { type: 'txn', compare: [], thenOps: [put('x', '')], elseOps: [del('x')] };
    const more = [put('k/7', ''), del('k/7'), del(prefixRange('k/19')), del(prefixRange('l')), either];
    expect(more.map((step) => outcomeOf(kv, txn([step, ...puts(200)])))).to.deep.equal([
      'KV_INVALID',
      'KV_INVALID',
      'KV_INVALID',
      'executed',
      'executed',
    ]);
  });

  /** Compacts at a revision that has replaced one value and deleted another. */
  function compacted(level: number): { kv: KvHarness; revision: number } {
    const kv = new KvHarness().atLevel(level);
    kv.apply(put('k/a', 'old value'), put('k/b', 'old value'));
    const { revision } = kv.apply(txn([put('k/a', 'new'), del('k/b')]))[0]!;
    kv.apply({ type: 'compact', revision });
    return { kv, revision };
  }

  function watchFrom({ machine }: KvHarness, fromRevision: number, withCompacted = true): KvWatch {
    return machine.watch({ range: ALL, fromRevision, withPrevious: true, withCompacted }, () => undefined);
  }

  it('keeps the events of the compacted revision, also in a snapshot, and frees the values that they replaced', async () => {
    const { kv: first, revision } = compacted(5);
    for (const kv of [first, await first.restored()]) {
      expect([kv.machine.isReclaiming, kv.machine.historyBytes]).to.deep.equal([false, 'k/b'.length]);
      const events = drain(watchFrom(kv, revision)).map(({ type, key, previous }) => [type, key, previous]);
      expect(events).to.deep.equal([
        ['put', 'k/a', undefined],
        ['delete', 'k/b', undefined],
      ]);
      expect(watchFrom(kv, revision - 1).poll(1)).to.deep.equal({ type: 'compacted', oldestRevision: revision });
      expect(watchFrom(kv, revision, false).poll(1)).to.deep.equal({ type: 'compacted', oldestRevision: revision + 1 });
      kv.apply(put('k/b', 'again'), { type: 'compact', revision: revision + 1 });
      expect([kv.machine.historyBytes, kv.contents()]).to.deep.equal([0, ['k/a=new', 'k/b=again']]);
    }
  });

  it('does not pretend to have the events of a revision that was compacted at an earlier level', () => {
    const { kv, revision } = compacted(4);
    expect(kv.machine.historyBytes).to.equal(0);
    expect(watchFrom(kv.atLevel(5), revision).poll(1)).to.deep.equal({
      type: 'compacted',
      oldestRevision: revision + 1,
    });
  });
});
