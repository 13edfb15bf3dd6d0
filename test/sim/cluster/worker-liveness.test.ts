import { expect } from 'chai';
import { SimulatedCluster } from './simulated-cluster.js';

describe('the gauge of workers by liveness', () => {
  it('counts the registered workers', async () => {
    const cluster = new SimulatedCluster('liveness');
    const director = await cluster.director();
    const [victim] = ['w1', 'w2', 'w3'].map((id) => cluster.worker(id));
    const gauge = () =>
      director
        .metrics()
        .find(({ name }) => name === 'workers_liveness')
        ?.samples.map(({ labels, value }) => `${labels?.state} ${value}`)
        .join(', ');
    await cluster.clock.advance(5_000);
    expect(gauge()).to.equal('alive 3, busy 0, suspected 0, failed 0');
    cluster.kill(victim!);
    await cluster.clock.advance(10_000);
    expect(gauge()).to.equal('alive 2, busy 0, suspected 0, failed 0');
  });
});
