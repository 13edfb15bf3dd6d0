import { expect } from 'chai';
import { fallbacksOf, formatTransports, type NodeReport } from '../../../src/admin/index.js';
import type { TransportStatus } from '../../../src/transport/index.js';

function report(id: string, given?: Partial<TransportStatus>): NodeReport {
  const transport = given && { tcpConnections: 0, tcpPeers: [], ...given };
  return { member: { id }, activity: { transport } } as NodeReport;
}

describe('the report on transports', () => {
  it('groups nodes by engine, and leaves out those whose endpoint reports none', () => {
    const engines = ['addon', 'matrixai', 'addon', undefined].map((engine, at) => report(`n${at}`, { engine }));
    expect(formatTransports([...engines, report('custom')])).to.equal(
      'QUIC (addon) on n0, n2; QUIC (@matrixai/quic) on n1; TLS over TCP on n3',
    );
    expect([formatTransports([report('custom')]), fallbacksOf([report('custom')])]).to.deep.equal([undefined, []]);
  });

  it('blames UDP only for pairs in which both have QUIC, and names each pair once', () => {
    const fallbacks = fallbacksOf([
      report('d1', { engine: 'addon', tcpPeers: ['thumbs', 'w1'] }),
      report('w1', { engine: 'addon', tcpPeers: ['d1'], whyNoTcp: 'in use' }),
      report('thumbs-1f', { whyNoQuic: 'no engine', tcpPeers: ['d1'] }),
    ]);
    expect(fallbacks.map(({ what }) => what)).to.deep.equal([
      'TLS over TCP replaces QUIC on thumbs-1f',
      'TLS over TCP replaces QUIC between d1 and w1',
      'no TCP port on w1, so only peers with QUIC can connect',
    ]);
  });
});
