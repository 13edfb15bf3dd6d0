import { X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import { SimulatedClock } from '../../../src/testing/index.js';
import { ClientTrust } from '../../../src/tls-port/client-trust.js';
import { authority, issue } from '../../support/pki.js';

const HOUR_MS = 3_600_000;

/** A connection whose certificates expire after these numbers of hours. */
async function connect(hours: { leaf: number; root: number }) {
  // Certificates have dates in whole seconds.
  const clock = new SimulatedClock({ wallStartMs: 1_000 * Math.ceil(Date.now() / 1_000) });
  const dateAfter = (count: number): Date => new Date(clock.wallMs() + count * HOUR_MS);
  const by = await authority('root', undefined, { notAfter: dateAfter(hours.root) });
  const root = new X509Certificate(by.pem);
  const leaf = new X509Certificate(
    (await issue({ role: 'client', id: 'c1', by, notAfter: dateAfter(hours.leaf) })).cert,
  );
  const steps: string[] = [];
  const step = (name: string) => () => steps.push(name);
  const issuerCertificate = { raw: root.raw, valid_to: root.validTo };
  const socket = {
    getPeerCertificate: () => ({ raw: leaf.raw, valid_to: leaf.validTo, issuerCertificate }),
    destroy: step('destroy'),
  };
  const connection = { retire: step('retire'), distrust: step('distrust'), endGrace: step('endGrace') };
  const trust = new ClientTrust(socket as never, connection, 0, clock);
  /** Returns the steps that a check takes at this time. */
  return (atMs: number, epoch = 0, isTrusted = true): string[] => {
    clock.standStill(atMs - clock.nowMs());
    trust.check(isTrusted ? [root] : [], epoch);
    return steps.splice(0);
  };
}

describe('a client of the HTTPS or etcd port', () => {
  it('is asked once to reconnect 15 s before its certificate expires, and is distrusted afterwards', async () => {
    const at = await connect({ leaf: 1, root: 9 });
    const steps = [-15_000, -14_999, -14_998, 0, 1].map((ms) => at(HOUR_MS + ms));
    expect(steps).to.eql([[], ['retire'], [], [], ['retire', 'distrust']]);
  });

  it('is distrusted when its CA expires', async () => {
    const at = await connect({ leaf: 9, root: 1 });
    expect([at(HOUR_MS), at(HOUR_MS + 1)]).to.eql([[], ['retire', 'distrust']]);
  });

  it("keeps the handshake's verdict until a CA is removed, and its trust if that is another CA", async () => {
    const at = await connect({ leaf: 9, root: 9 });
    expect([at(1, 0, false), at(2, 1), at(3, 1, false)]).to.eql([[], [], []]);
  });

  it('may begin requests for 15 s after its CA is removed, and is disconnected after an hour', async () => {
    const at = await connect({ leaf: 9, root: 9 });
    expect(at(0, 1, false)).to.eql(['retire', 'distrust']);
    const steps = [14_999, 15_000, HOUR_MS - 1, HOUR_MS].map((ms) => at(ms, 1, false));
    expect(steps).to.eql([[], ['endGrace'], ['endGrace'], ['destroy']]);
  });
});
