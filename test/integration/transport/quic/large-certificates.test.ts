import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { ca, closeEndpoints, endpoint } from './support.js';

describe('a QUIC endpoint on @matrixai/quic', () => {
  afterEach(closeEndpoints);

  async function warningsWith(hostCount: number): Promise<string[]> {
    const hosts = Array.from({ length: hostCount }, (_, index) => `worker-${index}.cluster.example`);
    const { certPem, keyPem } = await ca.issue({ role: 'worker', id: 'w1', hosts });
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_fields: object, message: string) => void warnings.push(message) };
    await endpoint('worker', 'w1', {
      tls: { ca: ca.certPem, cert: certPem, key: keyPem },
      logger,
      transport: { engine: 'matrixai' },
    });
    return warnings.filter((message) => message.includes('certificate'));
  }

  it('warns of a certificate with which handshakes can fail', async () => {
    expect(await warningsWith(260)).to.deep.equal(['QUIC handshakes can fail with so large a certificate']);
  });

  it('accepts a certificate of 5 KB without a warning', async () => {
    expect(await warningsWith(160)).to.deep.equal([]);
  });
});
