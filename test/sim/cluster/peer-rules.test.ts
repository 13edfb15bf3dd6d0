import { expect } from 'chai';
import { defineService, methodRef, unary } from '../../../src/rpc/index.js';
import { jobCluster } from '../jobs/job-cluster.js';
import { directorOf } from './simulated-cluster.js';

async function start(directorCount = 1) {
  const sim = await jobCluster('peer-rules', directorCount);
  const [first, second] = [
    sim.cluster.gossipingWorker('a', directorCount),
    sim.cluster.gossipingWorker('b', directorCount),
  ];
  await sim.advance(3_000);
  return {
    ...sim,
    first,
    second,
    stops: () => sim.warnings.filter((warning) => warning.includes('newer access rules')).length,
    setRule: (rights?: string[]) => sim.run(sim.operator.admin.setAccess('client:c1', rights)),
  };
}

describe('workers that compare their rules', () => {
  it('keep serving while all directors are down', async () => {
    const { directors, setRule, kill, advance, stops } = await start();
    await setRule([]);
    await advance(100);
    kill(directors[0]!);
    await advance(30_000);
    expect(stops()).to.equal(0);
  });

  it('keep serving if a rule changes just as their director dies', async () => {
    const { directors, first, setRule, kill, advance, stops } = await start(3);
    const changed = setRule([]);
    kill(directorOf(first, directors));
    await changed.catch(() => undefined);
    await advance(20_000);
    expect(stops()).to.equal(0);
  });

  it('stop only the one that has missed the removal of a rule, also if the directors then go down', async () => {
    const { directors, first, second, setRule, setConnected, kill, advance } = await start();
    await setRule(['*']);
    await advance(100);
    setConnected(first, false);
    await setRule();
    await advance(100);
    kill(directors[0]!);
    await advance(15_000);
    expect(first.notReady()).to.include('worker b has newer access rules');
    expect(second.notReady()).not.to.include('newer access rules');
  });

  it('stop one that has missed the restart of a director without its data', async () => {
    const { cluster, directors, first, second, setRule, setConnected, kill, advance, stops } = await start();
    await setRule(['*']);
    await advance(100);
    setConnected(first, false);
    kill(directors[0]!);
    await cluster.directors(1);
    await advance(30_000);
    expect([second.notReady(), stops()]).to.deep.equal([undefined, 1]);
    setConnected(first, true);
    await cluster.until(() => first.notReady() === undefined);
  });

  it('do not report them to clients', async () => {
    const { cluster, first, run } = await start();
    const report = methodRef(defineService('flotilla.rules', { report: unary() }), 'report');
    const asked = cluster.channels().ask({ address: first.address, role: 'worker', id: first.id }, report, {}, {});
    expect(await run(asked.catch((error) => error.reason))).to.equal('FORBIDDEN');
  });
});
