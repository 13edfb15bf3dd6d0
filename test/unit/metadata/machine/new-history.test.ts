import { expect } from 'chai';
import { COMMAND_LEVEL, prefixRange } from '../../../../src/metadata/index.js';
import { del, get, KvHarness, put } from './kv-harness.js';

const FIRST = 2 ** 52;

/** The revisions of the events that a user's watch gets, or `compacted`. */
function watched({ machine }: KvHarness, fromRevision: number): number[] | 'compacted' {
  const answer = machine
    .watch({ range: prefixRange(''), fromRevision, withCompacted: true }, () => undefined)
    .poll(100);
  return answer.type === 'compacted' ? answer.type : answer.events.map(({ revision }) => revision);
}

describe('metadata machine: a new history', () => {
  for (const level of [1, COMMAND_LEVEL]) {
    it(`keeps the keys with their revisions, and nothing of their past, at level ${level}`, async () => {
      const former = new KvHarness().atLevel(level);
      former.apply(put('a', '1'), put('b', '1'), put('a', '2'), del('b'), { type: 'compact', revision: 4 });
      former.machine.beginHistory(FIRST);
      expect(former.machine).to.include({ revision: FIRST, historyBytes: 0, isReclaiming: false });

      const kv = await former.restored();
      expect(kv.machine.stateHash()).to.equal(former.machine.stateHash());
      expect(kv.contents()).to.deep.equal(['a=2']);
      expect(kv.apply(put('a', '3'))[0]?.revision).to.equal(FIRST + 1);
      expect(kv.machine.range(get('a', { revision: FIRST })).items[0]).to.include({
        createRevision: 2,
        modRevision: 4,
      });
      expect(kv.refusal(get('a', { revision: 5 }))).to.equal('KV_COMPACTED');
      for (const revision of [1, 6, FIRST]) expect(watched(kv, revision)).to.equal('compacted');
      expect(watched(kv, FIRST + 1)).to.deep.equal([FIRST + 1]);
    });
  }

  it('serves a watch from revision 1 if it began empty, until it is compacted', async () => {
    const empty = new KvHarness();
    empty.machine.beginHistory(FIRST);
    const kv = await empty.restored();
    kv.apply(put('a', '1'), put('a', '2'));
    expect(kv.contents()).to.deep.equal(['a=2']);
    expect(watched(kv, 1)).to.deep.equal([FIRST + 1, FIRST + 2]);
    expect(watched(kv, 2)).to.equal('compacted');
    kv.apply({ type: 'compact', revision: FIRST + 1 });
    expect(watched(kv, 1)).to.equal('compacted');
  });

  it('serves no watch from revision 1 if only the history before it began empty', () => {
    const kv = new KvHarness();
    kv.machine.beginHistory(100);
    kv.apply(put('a', '1'));
    kv.machine.beginHistory(FIRST);
    expect(watched(kv, 1)).to.equal('compacted');
  });
});
