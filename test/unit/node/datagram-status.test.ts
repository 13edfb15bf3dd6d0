import { expect } from 'chai';
import { datagramStatus } from '../../../src/node/index.js';
import { EndpointCounters } from '../../../src/transport/endpoint-counters.js';
import type { NodeEndpoint } from '../../../src/transport/index.js';

describe('the status of long packets', () => {
  const socket = (segmentation: string, fragmentsSent = 0) =>
    ({ segmentation, counters: { ...new EndpointCounters(), fragmentsSent } }) as NodeEndpoint;
  const usual = { endpoint: socket('on', 1), bulkEndpoint: socket('on', 20), longPackets: 'bulk' } as const;

  it('names the connections that have them, and counts the fragments of both sockets', () => {
    const longPackets = { connections: 'bulk', fragmentsSent: 21, fragmentsReceived: 0 };
    expect(datagramStatus(usual)).to.deep.equal({ segmentation: 'on', longPackets });
    expect(datagramStatus({ ...usual, bulkEndpoint: undefined, longPackets: 'all' }).longPackets?.connections).to.equal(
      'all',
    );
  });

  it('reports why there are none', () => {
    const causes = [
      [{ longPackets: 'off' }, 'transport.longPackets'],
      [{ endpoint: socket('no koffi') }, 'GSO'],
      [{ bulkEndpoint: undefined }, 'network.isolation'],
    ] as const;
    for (const [change, word] of causes) {
      const { longPackets } = datagramStatus({ ...usual, ...change });
      expect(longPackets?.connections).to.equal('off');
      expect(longPackets?.reason).to.contain(word);
    }
  });
});
