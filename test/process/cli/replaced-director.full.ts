import { expect } from 'chai';
import { Directors, SteadyWriter } from './directors.js';
import { Sandbox, until } from './flotilla.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

/** The third of three directors is lost, and a fourth one waits. */
describe('a director that is killed permanently', () => {
  it('is replaced by a waiting learner, without a failed write, and waits itself when it returns', async () => {
    const directors = await Directors.prepare(['d1', 'd2', 'd3', 'd4'], new Sandbox(PRODUCTION_TIMEOUTS));
    try {
      const config = directors.sandbox.file('keep.toml', '[raft.members]\nvoters = 3\nreplace_after_ms = "5s"\n');
      const founders = ['d1', 'd2', 'd3'];
      const start = (id: string, ...flags: readonly string[]) => directors.start(id, ...flags, '--config', config);
      await Promise.all(founders.map((id) => start(id, ...directors.peers(founders))));
      await directors.output(['member', 'add', 'd4'], founders);
      await start('d4', '--join', directors.address('d1'));

      const rolesUntil = (wanted: Readonly<Record<string, string>>): Promise<void> =>
        until(async () => {
          const group = await directors.led();
          const roles = Object.fromEntries((group?.members ?? []).map(({ node, role }) => [node, role]));
          return Object.entries(wanted).every(([id, role]) => roles[id] === role);
        });
      await rolesUntil({ d1: 'voter', d2: 'voter', d3: 'voter', d4: 'learner' });
      const writer = new SteadyWriter((await directors.client()).metadata);
      await directors.kill('d3');
      await rolesUntil({ d1: 'voter', d2: 'voter', d3: 'learner', d4: 'voter' });
      // Now losing another of the original directors still leaves a majority.
      await directors.kill('d2');
      await directors.output(['kv', 'put', 'still', 'there'], ['d1', 'd4']);
      await start('d3', ...directors.peers(founders));
      await rolesUntil({ d1: 'voter', d2: 'learner', d3: 'voter', d4: 'voter' });
      expect(await writer.missing()).to.deep.equal([]);
      expect(writer.failures).to.deep.equal([]);
      expect(writer.acknowledged).to.not.deep.equal([]);
    } finally {
      await directors.close();
    }
  });
});
