import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import { Cluster } from '../../../src/index.js';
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
