import { expect } from 'chai';
import { shardOfKey } from '../../../src/actors/definition/index.js';
import { type ActorStore, defineActor, implementActor } from '../../../src/actors/index.js';
import { claimKey, metadataStore } from '../../../src/actors/store.js';
import { unary } from '../../../src/index.js';
import { rejects } from '../../support/rejects.js';
import { ActorCluster } from './actor-cluster.js';

describe("the default store of actors' states", () => {
  const [OLD, NEW] = [Buffer.from('old'), Buffer.from('new')];

  async function start(directors: number) {
    const cluster = new ActorCluster('fencing');
    await cluster.begin(directors, []);
    const { metadata } = cluster.operator;
    const key = claimKey('cell/', shardOfKey('a'));
    const claim = async () => (await cluster.run(metadata.put(key, '').then(() => metadata.get(key))))!.modRevision;
    return { cluster, claim, store: metadataStore(metadata, 'cell/') };
  }

  it('lets a former owner neither save nor clear a state', async () => {
    const { cluster, claim, store } = await start(1);
    const [former, current] = [await claim(), await claim()];
    expect(await cluster.run(store.save('a', NEW, current))).to.equal(true);
    for (const state of [OLD, undefined]) expect(await cluster.run(store.save('a', state, former))).to.equal(false);
    expect(await cluster.run(store.load('a', current))).to.deep.equal(NEW);
  });

  it('loads the latest save through a director that lags behind', async () => {
    const { cluster, claim, store } = await start(3);
    const token = await claim();
    await cluster.run(store.save('a', OLD, token));
    const lagging = cluster.nodes.findLastIndex((node) => !node.group(0).leadership.isLeading);
    const next = metadataStore(cluster.client('next', lagging + 1).metadata, 'cell/');
    await cluster.pass(500);
    expect(await cluster.run(next.load('a', token))).to.deep.equal(OLD);
    const heal = cluster.isolate(cluster.nodes[lagging]!, cluster.nodes);
    await cluster.run(store.save('a', NEW, token));
    const loading = next.load('a', token);
    await cluster.pass(100);
    heal();
    expect(await cluster.run(loading)).to.deep.equal(NEW);
  });
});

describe('an actor', () => {
  const Cell = defineActor('cell', { run: unary<void, unknown>() });

  it('loads again with a higher token if it was deactivated while its save could still arrive', async () => {
    const cluster = new ActorCluster('late save');
    const tokens: number[] = [];
    const store: ActorStore = { load: async (_, token) => void tokens.push(token), save: () => new Promise(() => {}) };
    const cells = implementActor(Cell, {
      state: () => 0,
      store,
      handlerTimeoutMs: 1_000,
      handlers: { run: (cell) => (tokens.length === 1 ? cell.save(1) : cell.state) },
    });
    await cluster.begin(1, [cells]);
    cluster.worker('w1', [cells]);
    await cluster.pass(500);
    const cell = Cell.at(cluster.operator, 'a');
    await rejects(cluster.run(cell.run()), /was deactivated/);
    await cluster.run(cell.run());
    expect(tokens[1]).to.be.above(tokens[0]!);
  });

  it('does not answer after a pause beyond its lease, even before the timer of that lease has fired', async () => {
    const cluster = new ActorCluster('paused handler');
    const cells = implementActor(Cell, {
      state: () => 0,
      leaseMs: 2_000,
      handlers: {
        run() {
          const done = new Promise<void>((resolve) => cluster.process(worker).setTimer(0, resolve));
          cluster.pause(worker);
          return done;
        },
      },
    });
    await cluster.begin(1, [cells]);
    const worker = cluster.worker('w1', [cells]);
    await cluster.pass(500);
    const call = rejects(Cell.at(cluster.operator, 'a').run(), /could not renew its lease/);
    await cluster.pass(3_000);
    cluster.resume(worker);
    await cluster.run(call);
  });
});
