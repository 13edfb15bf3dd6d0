/**
 * What the caller, the worker's log and its metrics show for each way in which each kind of call can end.
 * `UPDATE_SCENARIOS=1` rewrites the transcript.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from 'chai';
import { EVENTS, SECRET, transcribe } from './call-endings.js';

const PATH = new URL('../../../../test/sim/cluster/call-endings.txt', import.meta.url);

describe('the end of a call on a worker', () => {
  /** By event and kind of call. */
  const cells = new Map<string, Map<string, string>>();

  before(async () => {
    for (const [name, event] of Object.entries(EVENTS)) cells.set(name, await transcribe(event));
  });

  it('does not depend on the size of a unary request', () => {
    for (const [event, row] of cells) {
      const columns = (size: string) => [...row].filter(([kind]) => kind.startsWith(size)).map(([, cell]) => cell);
      expect(columns('large'), event).to.deep.equal(columns('small')).and.have.length.above(2);
    }
  });

  it('logs the exception of a schema or handler once, and hides it from the caller', () => {
    const rows = [...cells].filter(([event]) => /(schema|handler) (throws|rejects)/.test(event));
    expect(rows).to.have.length(6);
    for (const [event, row] of rows) {
      for (const [kind, cell] of row) {
        const mentions = cell.split(' | ').map((part) => part.split(SECRET).length - 1);
        expect(mentions, `${event}, ${kind}: ${cell}`).to.deep.equal([0, 1, 0]);
      }
    }
  });

  it('matches the transcript for every event and kind of call', () => {
    const lines = [...cells].flatMap(([event, row]) => [
      `# ${event}`,
      ...[...row].map(([kind, cell]) => `${kind.padEnd(16)}${cell}`),
      '',
    ]);
    if (process.env.UPDATE_SCENARIOS === '1') writeFileSync(PATH, lines.join('\n'));
    expect(lines).to.deep.equal(readFileSync(PATH, 'utf8').split('\n'));
  });
});
