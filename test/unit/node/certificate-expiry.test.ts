import { expect } from 'chai';
import { type Logger, silentLogger } from '../../../src/base/index.js';
import { startExpiryWarnings } from '../../../src/node/certificate-expiry.js';
import { SimulatedClock } from '../../../src/testing/index.js';

const DAY_MS = 86_400_000;

describe('certificate expiry warnings', () => {
  it('come 30, 7 and 1 days before and at expiry, and again for the next certificate', async () => {
    const clock = new SimulatedClock();
    let notAfterMs = clock.wallMs() + 31 * DAY_MS;
    const lines: string[] = [];
    const write = (_fields: object, message: string): void => void lines.push(message);
    const logger: Logger = { ...silentLogger, warn: write, error: write };
    const stop = startExpiryWarnings({ expiry: () => ({ notAfterMs }), clock, logger });
    await clock.advance(32 * DAY_MS);
    const said = (when: string): string => `the certificate of this node ${when}: replace its files`;
    expect(lines).to.deep.equal([
      said('expires in 30 d 0 h'),
      said('expires in 7 d 0 h'),
      said('expires in 1 d 0 h'),
      said('has expired'),
    ]);
    notAfterMs = clock.wallMs() + 20 * DAY_MS;
    await clock.advance(DAY_MS);
    expect(lines.slice(4)).to.have.lengthOf(1);
    stop();
    await clock.advance(30 * DAY_MS);
    expect(lines).to.have.lengthOf(5);
  });
});
