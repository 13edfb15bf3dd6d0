import { expect } from 'chai';
import { RpcError } from '../../../../src/index.js';
import { type JobMethod, jobs as jobsOf } from '../../../../src/jobs/index.js';
import { Ledger, Work } from '../definitions.js';
import { type Feature, PATIENT } from '../history.js';

/**
 * Every acknowledged job ends, although queued calls compete for its slots. An idempotent one succeeds with its only
 * attempt. Any other runs at most once, and no deploy interrupts it.
 */
export const jobs: Feature = async ({ client, history, deployment }) => {
  const { queued, queuedOnce } = jobsOf(client).service(Work);
  const { append } = jobsOf(client).service(Ledger);
  const mayFailIn = ['kill', 'cut-worker', 'no-directors'] as const;
  const once = [1, 2].flatMap(() => {
    history.repeat('idempotent job', [], (id) => run(queued, id, id));
    return [history.repeat('job', mayFailIn, (id) => run(queuedOnce, id, id))];
  });
  const alarms = history.repeat('actor job', mayFailIn, (id) => run(append, id, { key: 'alarms', input: id }));
  return async () => {
    const executed = [...deployment.executed(), ...(await Ledger.at(client, 'alarms').entries(undefined, PATIENT))];
    for (const { id, error } of [...once.flat(), ...alarms]) {
      const { length } = executed.filter((each) => each === id);
      expect(length, `executions of ${id}`).to.be.within(error === undefined ? 1 : 0, 1);
      if (error !== undefined) expect(error.reason, id).to.be.oneOf(['JOB_INTERRUPTED', 'ACTOR_LOST']);
    }
  };
};

async function run<In>(method: JobMethod<In>, id: string, input: In): Promise<unknown> {
  for (;;) {
    try {
      await method(input, { id, attempts: 1 });
      break;
    } catch (error) {
      if (RpcError.from(error).reason !== 'NO_LEADER') throw error;
    }
  }
  return await method.get(id).result();
}
