import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { indexes, search } from '../../../examples/search/handlers.js';
import { Index, Search } from '../../../examples/search/service.js';
import { TextIndex } from '../../../examples/search/text-index.js';
import { Cluster, silentLogger } from '../../../src/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { PATIENT_TIMEOUTS } from '../cli/timeouts.js';
import { endPrograms, Program } from './program.js';

describe('the search example', () => {
  const { signal } = new AbortController();

  beforeEach(() => {
    process.env.SEARCH_FOLDER = temporaryDirectory();
  });

  afterEach(() => {
    delete process.env.SEARCH_FOLDER;
    endPrograms();
  });

  it('finds a document after all workers are replaced', async () => {
    const program = new Program('examples/search/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    const { hits, ...rest } = JSON.parse(program.stdout);
    expect(rest).to.deep.equal({ total: 1, missing: [] });
    expect(hits[0]).to.include({ id: 'raft', snippet: 'Raft elects a leader' });
  });

  it('merges the best hits of all partitions, replaces a document, and reindexes files that it has not written', async () => {
    await using cluster = await Cluster.local({ ...PATIENT_TIMEOUTS, workers: 2, services: [indexes, search] });
    const front = (await cluster.client()).service(Search);
    const totalOf = async (text: string) => (await front.query({ text, limit: 1 })).total;
    for (let id = 0; id < 40; id += 1) await front.put({ id: `doc-${id}`, body: 'a common word' });
    const { hits, total, missing } = await front.query({ text: 'common', limit: 25 });
    const scores = hits.map(({ score }) => score);
    expect({ count: hits.length, total, missing }).to.deep.equal({ count: 25, total: 40, missing: [] });
    expect(scores).to.deep.equal(scores.toSorted((a, b) => b - a));

    await front.put({ id: 'doc-0', body: 'a rare word' });
    expect([await totalOf('common'), await totalOf('rare')]).to.deep.equal([39, 1]);
    for (const text of ['', '"', 'NOT (', 'rare OR common']) {
      expect(await front.query({ text, limit: 1 }), text).to.deep.equal({ hits: [], total: 0, missing: [] });
    }

    await new TextIndex(Index.partitionOf('imported'), 0).put({ id: 'imported', body: 'foreign' });
    expect(await totalOf('foreign')).to.equal(0);
    const progress = await Array.fromAsync(front.reindex());
    expect(new Set(progress.map(({ partition }) => partition)).size).to.equal(Index.count);
    expect(progress.reduce((sum, { documents }) => sum + documents, 0)).to.equal(41);
    expect([await totalOf('foreign'), await totalOf('common')]).to.deep.equal([1, 39]);
  });

  it('names a partition that cannot be opened, and answers from the others', async () => {
    writeFileSync(join(process.env.SEARCH_FOLDER ?? '', '3'), 'not a folder');
    const logger = silentLogger;
    await using cluster = await Cluster.local({ ...PATIENT_TIMEOUTS, workers: 2, services: [indexes, search], logger });
    const front = (await cluster.client()).service(Search);
    await front.put({ id: 'raft', body: 'Raft elects a leader' });
    // On a busy machine, other partitions or the whole answer may be late too.
    const query = () => front.query({ text: 'leader', limit: 1 }, { timeoutMs: 2_000 }).catch(() => undefined);
    let answer = await query();
    while (answer === undefined || answer.missing.length > 1) answer = await query();
    expect(answer).to.deep.include({ total: 1, missing: [{ partition: 3, code: 'DEADLINE_EXCEEDED' }] });
  });

  it('ignores a late write of a former owner', async () => {
    const [former, current, next] = [new TextIndex(0, 1), new TextIndex(0, 2), new TextIndex(0, 3)];
    await current.load(signal);
    await current.put({ id: 'a', body: 'version two' });
    await former.put({ id: 'a', body: 'version one' });
    for (const index of [current, next]) {
      expect(await index.load(signal)).to.equal(1);
      expect(index.query({ text: 'version', limit: 9 }).hits.map(({ snippet }) => snippet)).to.deep.equal([
        'version two',
      ]);
    }
  });
});
