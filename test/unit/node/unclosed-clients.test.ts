import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { UnclosedClients } from '../../../src/node/unclosed-clients.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('a process whose clients were not closed', () => {
  /** How many warnings come within a minute, with these resources and this many in-flight calls. */
  async function warnings(active: readonly string[], inFlight = 2, count = 0): Promise<number> {
    const clock = new SimulatedClock();
    const warned: object[] = [];
    const logger = { ...silentLogger, warn: (fields: object) => void warned.push(fields) };
    const clients = new UnclosedClients(clock, () => active);
    clients.add({ sockets: 2, logger, channels: new Set([{ inFlight }]), watches: { count } });
    await clock.advance(60_000);
    return warned.length;
  }

  it('is warned once about what keeps it running when it has nothing else to do', async () => {
    expect(await warnings(['UDPWrap', 'UDPWrap'])).to.equal(1);
    expect(await warnings(['TTYWrap', 'UDPWrap', 'TTYWrap', 'UDPWrap'])).to.equal(1);
  });

  it('is not warned while it serves, waits or has in-flight calls', async () => {
    expect(await warnings(['UDPWrap', 'UDPWrap', 'UDPWrap']), 'another node').to.equal(0);
    expect(await warnings(['UDPWrap', 'UDPWrap', 'Timeout'])).to.equal(0);
    expect(await warnings(['UDPWrap', 'UDPWrap', 'TCPServerWrap'])).to.equal(0);
    expect(await warnings(['UDPWrap', 'UDPWrap'], 3), 'a watch of keys').to.equal(0);
    expect(await warnings(['UDPWrap', 'UDPWrap'], 2, 1), 'a watch of workers').to.equal(0);
  });

  it('is not warned if it has silenced the check', async () => {
    const clock = new SimulatedClock();
    const warned: object[] = [];
    const logger = { ...silentLogger, warn: (fields: object) => void warned.push(fields) };
    const clients = new UnclosedClients(clock, () => ['UDPWrap']);
    clients.silence();
    clients.add({ sockets: 1, logger, channels: new Set(), watches: { count: 0 } });
    await clock.advance(60_000);
    expect(warned).to.deep.equal([]);
  });

  it('is not warned after it has closed them', async () => {
    const clock = new SimulatedClock();
    const warned: string[] = [];
    const logger = { ...silentLogger, warn: (_: object, message: string) => void warned.push(message) };
    const clients = new UnclosedClients(clock, () => ['UDPWrap']);
    const closed = clients.add({ sockets: 1, logger, channels: new Set(), watches: { count: 0 } });
    await clock.advance(3_000);
    closed();
    await clock.advance(60_000);
    expect(warned).to.deep.equal([]);
  });
});
