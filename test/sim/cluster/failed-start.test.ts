import type { Options } from '../../../src/config/index.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { rejects } from '../../support/rejects.js';
import { SimulatedCluster } from './simulated-cluster.js';

const jobs = implement(defineService('jobs', { run: unary() }), { run: () => null });

describe('a node whose services are rejected', () => {
  const services = [jobs, jobs];

  it('leaves no timer of a worker behind that throws later', async () => {
    const cluster = new SimulatedCluster('worker');
    const start = async () => cluster.worker('w1', services);
    await rejects(start(), /jobs.run/, 'SERVICE_INVALID');
    await cluster.clock.advance(60_000);
  });

  it('leaves no timer of a director behind that throws later', async () => {
    const cluster = new SimulatedCluster('director', { services } as Options);
    await rejects(cluster.founder(1, 1), /jobs.run/, 'SERVICE_INVALID');
    await cluster.clock.advance(60_000);
  });
});
