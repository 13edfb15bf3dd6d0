import { rmSync } from 'node:fs';
import { expect } from 'chai';
import { runChaos } from './run-chaos.js';

/** Fencing tokens are revisions too, so either a write or a lock is the first to reuse an acknowledged revision. */
const LOST_DATA = /acknowledged writes were lost|a lock was acquired with the fencing token \d+ after \d+/;

describe('a chaos run', () => {
  it('reports lost writes when a disk fakes fsync and loses power', async () => {
    const { violation, dir = '' } = await runChaos({
      seed: 'lies',
      minutes: 0,
      directors: 1,
      workers: 0,
      clients: 3,
      etcdClients: 2,
      kinds: ['blackout'],
      hasLyingDisks: true,
      onProgress: () => undefined,
    });
    expect(violation, `${violation}; logs are in ${dir}`).to.match(LOST_DATA);
    rmSync(dir, { recursive: true });
  });
});
