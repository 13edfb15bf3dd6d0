import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import { Cluster, Director, defineService, inThreads, unary } from '../../../src/index.js';
import { testTls } from '../../support/certs.js';
import { rejects } from '../../support/rejects.js';

describe('Cluster.local', () => {
  it('leaves no unhandled rejection when its directors do not start', async () => {
    const unhandled: unknown[] = [];
    const record = (reason: unknown): void => void unhandled.push(reason);
    process.on('unhandledRejection', record);
    try {
      await rejects(Cluster.local({ services: [], lease: { ttlMs: 1 } }), /ttlMs/, 'OPTION_INVALID');
      await setImmediate();
    } finally {
      process.off('unhandledRejection', record);
    }
    expect(unhandled).to.deep.equal([]);
  });
});

describe('a director', () => {
  it('does not start with a service that runs in threads', async () => {
    const services = [inThreads(defineService('jobs', { run: unary() }), import.meta.url)];
    const { pem: tls } = await testTls({ role: 'director', id: 'd1' });
    await rejects(Director.start({ listen: '127.0.0.1:0', tls, services }), /only a Worker/, 'SERVICE_INVALID');
  });
});
