import { expect } from 'chai';
import type { NodeReport } from '../../../src/admin/index.js';
import { decodeNodeActivity, type NodeReporter } from '../../../src/node/index.js';
import { problemsOf } from '../../support/diagnose.js';
import { CAPACITY, LoadedCluster } from './loaded-cluster.js';

describe('the diagnosis of an overloaded worker', () => {
  for (const kind of ['computing', 'actor'] as const) {
    it(`reports the ${kind} calls that it sheds, until it has served calls for about a minute`, async () => {
      const loaded = await LoadedCluster.start('diagnosis');
      const client = await loaded.client();
      const failing = () => {
        const { reporter } = loaded.workers[0] as unknown as { reporter: NodeReporter };
        const activity = decodeNodeActivity(reporter.activity(true));
        const reports = [{ member: { id: 'w1', role: 'worker' }, activity }] as NodeReport[];
        const problems = problemsOf({ answering: [], silent: [] }, [], loaded.cluster.clock.wallMs(), reports);
        return problems.filter(({ calls }) => calls !== undefined);
      };
      loaded.offer(4 * CAPACITY, 3_000, () => loaded.call(client, kind));
      await loaded.finish(3_000);
      const [problem] = failing();
      expect(problem?.calls?.codes[0]?.code).to.equal('RESOURCE_EXHAUSTED');
      expect(problem?.todo).to.include('add workers');
      loaded.offer(1, 76_000, () => loaded.call(client, kind));
      await loaded.finish(76_000);
      expect(failing()).to.deep.equal([]);
    });
  }
});
