import { watched } from './audience.js';

describe('a thousand watches of twenty clients, in virtual time', () => {
  it('resume within 10 s after their director was paused for 6 s, in 50 of 50 runs', async () => {
    const { cluster, director, clients, audience } = await watched('fifty', 20, 50);
    for (let round = 1; round <= 50; round += 1) {
      cluster.pause(director);
      await cluster.clock.advance(6_000);
      cluster.resume(director);
      void clients[0]!.metadata.put('round', String(round));
      await cluster.until(() => audience.knows(round), 10_000);
    }
  });
});
