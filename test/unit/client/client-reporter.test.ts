import { expect } from 'chai';
import { ClientReporter } from '../../../src/client/client-reporter.js';
import type { NodeChannel } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('the report of a client about failures that only it sees', () => {
  it('is one message in ten seconds, and none while nothing fails', async () => {
    const clock = new SimulatedClock();
    const sent: unknown[] = [];
    const unary = (_method: unknown, report: unknown): Promise<unknown> => {
      sent.push(report);
      return Promise.reject(new Error('the director has failed'));
    };
    const reporter = new ClientReporter({ director: { unary } as unknown as NodeChannel, isConnected: true }, clock);
    for (let call = 0; call < 100; call += 1) reporter.reportUnserved('text.count');
    reporter.reportEjection('w1');
    await clock.advance(5_000);
    expect(sent).to.deep.equal([{ missing: [{ method: 'text.count', calls: 100 }], ejected: ['w1'] }]);
    reporter.reportUnserved('text.count');
    await clock.advance(5_000);
    expect(sent).to.have.length(1);
    await clock.advance(60_000);
    expect(sent).to.have.length(2);
    await reporter.close();
    reporter.reportUnserved('text.count');
    await clock.advance(60_000);
    expect(sent).to.have.length(2);
  });

  it('is sent immediately when the client closes after a failed call', async () => {
    const sent: unknown[] = [];
    const unary = (_method: unknown, report: unknown): Promise<unknown> => Promise.resolve(sent.push(report));
    const director = { unary } as unknown as NodeChannel;
    const reporter = new ClientReporter({ director, isConnected: true }, new SimulatedClock());
    reporter.reportUnserved('text.count');
    await reporter.close();
    expect(sent).to.deep.equal([{ missing: [{ method: 'text.count', calls: 1 }], ejected: [] }]);
  });
});
