import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { CallStopper } from '../../../../src/rpc/server/call-stopper.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('the calls of connections that have ended', () => {
  it('are stopped immediately if they are few, and otherwise over several event-loop iterations', async () => {
    const clock = new SimulatedClock();
    const stopper = new CallStopper(clock);
    const stopped: string[] = [];
    const callsOf = (connection: string, count: number) =>
      Array.from({ length: count }, () => ({ deadlineMs: 0, stop: () => void stopped.push(connection) }));
    const error = RpcError.of('CONNECTION_LOST', 'the connection has ended');
    stopper.stop(callsOf('a', 10), error);
    expect(stopped).to.have.length(10);
    stopper.stop(callsOf('b', 200), error);
    stopper.stop(callsOf('c', 10), error);
    expect(stopped).to.have.length(50);
    await clock.advance(1);
    expect(stopped.join('')).to.equal('a'.repeat(10) + 'b'.repeat(200) + 'c'.repeat(10));
  });
});
