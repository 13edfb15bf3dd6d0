import { expect } from 'chai';
import { formatAddress } from '../../../src/base/index.js';
import { directorOf, SimulatedCluster } from './simulated-cluster.js';

describe('connections to a director after a partition', () => {
  for (const isRotated of [false, true]) {
    it(`are resumed by directors and workers, ${isRotated ? 'also after a key rotation' : 'in a new cluster'}`, async () => {
      const cluster = new SimulatedCluster('partition');
      const directors = await cluster.directors(3);
      await cluster.clock.advance(2_000);
      const worker = cluster.worker('w1');
      await cluster.until(() => worker.registered);
      if (isRotated) {
        await cluster.clock.advance(32_000); // The worker settles on a director, from which it gets the new ticket.
        const operator = cluster.directorClient('operator');
        await cluster.run(operator.admin(formatAddress(directors[0]!.address)).rotateTicketKeys());
        await cluster.run(operator.close());
        await cluster.clock.advance(130_000);
      }
      const director = directorOf(worker, directors);
      const others = directors.filter((other) => other !== director);
      const { address } = director;
      const { counters } = cluster.endpoint(director);
      const before = { ...counters };
      for (const node of [worker, ...others]) cluster.network.cut(address, node.address);
      for (const node of others) cluster.network.cut(worker.address, node.address);
      await cluster.clock.advance(40_000);
      for (const node of [worker, ...others]) cluster.network.heal(address, node.address);
      await cluster.until(() => worker.registered && counters.handshakesResumed >= before.handshakesResumed + 3);
      expect(counters.handshakesFull).to.equal(before.handshakesFull);
    });
  }
});
