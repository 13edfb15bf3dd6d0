import { expect } from 'chai';
import { SimulatedClock } from '../../../src/testing/index.js';
import { EndpointTimers, Housekeeping } from '../../../src/transport/housekeeping.js';

describe('the housekeeping of an endpoint', () => {
  it('visits all connections, and yields to the event loop when that takes long', async () => {
    const clock = new SimulatedClock();
    let usedMs = 0;
    const nowMs = clock.nowMs.bind(clock);
    clock.nowMs = () => nowMs() + usedMs;
    const order: string[] = [];
    const connections = new Set(['a', 'b', 'c', 'd']);
    const housekeeping = new Housekeeping(clock, new EndpointTimers(clock), 1_000, connections, (connection) => {
      usedMs += 2;
      order.push(connection);
      if (connection === 'a') clock.setTimer(0, () => order.push('other'));
    });
    housekeeping.schedule();
    await clock.advance(1_000);
    expect(order).to.deep.equal(['a', 'b', 'other', 'c', 'd']);
    await clock.advance(1_000);
    expect(order).to.have.length(10);
    connections.clear();
    await clock.advance(5_000);
    expect(order).to.have.length(10);
  });
});
