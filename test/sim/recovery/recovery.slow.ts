import { checkRecovery, simulateRecovery } from './simulate.js';

describe('a cluster of 12 workers with 1.5 times the CPU time that it needs', () => {
  it('is healthy again within 20 s after its directors were paused', async () => {
    checkRecovery(
      await simulateRecovery({
        seed: 1,
        trigger: 'pause',
        protocol: 'auto',
        quota: 'shared',
        workers: 12,
        headroom: 1.5,
      }),
    );
  });
});
