import { X509Certificate } from 'node:crypto';
import { expect } from 'chai';
import type { PeerIdentity } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { ConnectionLifetime } from '../../../../src/transport/tls/connection-lifetime.js';
import { PeerCertificates } from '../../../../src/transport/tls/peer-certificate.js';
import { authority, issue } from '../../../support/pki.js';

const AGE_MS = 100_000;
const STARTED_MS = 7_000;
const DAY_MS = 86_400_000;
const DEFAULTS = {
  initiator: false,
  isReplaceable: true,
  connectionAgeMsMax: AGE_MS,
  certificateCheckMs: 1_000,
  reloadIntervalMs: 1_000,
};

describe('the lifetime of a TLS connection', () => {
  /** Two peers, each with its own CA. */
  const peers: PeerIdentity[] = [];
  const roots: X509Certificate[] = [];

  before(async () => {
    for (const name of ['first', 'second']) {
      const by = await authority(name, undefined, { notAfter: new Date(Date.now() + DAY_MS) });
      roots.push(new X509Certificate(by.pem));
      const chain = [new X509Certificate((await issue({ role: 'client', id: name, by })).cert).raw];
      const trust = { authorities: [...roots], denied: new Set<string>() };
      const check = new PeerCertificates().check(chain, 'client', {}, trust, Date.now());
      if (!check.accepted) throw new Error(check.why);
      peers.push(check.identity);
    }
  });

  function open(changes: Partial<typeof DEFAULTS> = {}) {
    const settings = { ...DEFAULTS, ...changes };
    const clock = new SimulatedClock({ startMs: STARTED_MS, wallStartMs: Date.now() });
    const tls = {
      chain: 'own',
      identity: { notAfterMs: Number.POSITIVE_INFINITY },
      trust: { authorities: [...roots] },
      reloadIntervalMs: settings.reloadIntervalMs,
    };
    const warnings: string[] = [];
    const limitLog = { warn: (message: string) => warnings.push(message) };
    const context = { clock, limitLog, options: settings, tls };
    const lifetime = new ConnectionLifetime(context as never, { ...settings, startedMs: STARTED_MS, peer: peers[0] });
    /** The standing at an age of the connection, or `closed`. */
    const at = (ageMs: number): string => {
      clock.standStill(STARTED_MS + ageMs - clock.nowMs());
      return lifetime.check(clock.nowMs()) === undefined ? lifetime.standing : 'closed';
    };
    return { lifetime, tls, clock, warnings, at };
  }

  function established(changes: Partial<typeof DEFAULTS> = {}) {
    const connection = open(changes);
    connection.lifetime.onHandshake(peers[0]!, 'own');
    return connection;
  }

  describe('while its peer is trusted', () => {
    for (const [name, changes, standings] of [
      ['is outdated on a server after its maximum age, but never closed', {}, ['current', 'outdated', 'outdated']],
      ['does not age on a client', { initiator: true }, ['current', 'current', 'current']],
      ['does not age without a maximum', { connectionAgeMsMax: 0 }, ['current', 'current', 'current']],
    ] as const) {
      it(name, () => {
        expect([AGE_MS, AGE_MS + 1, 10 * AGE_MS].map(established(changes).at)).to.eql(standings);
      });
    }

    it("is outdated on either side once this node's certificate has been renewed", () => {
      for (const initiator of [false, true]) {
        const { lifetime, tls, at } = established({ initiator });
        tls.chain = 'renewed';
        lifetime.onHandshake(peers[0]!, 'renewed');
        expect(at(1)).to.equal('outdated');
      }
    });

    it('keeps the worst standing that the server has reported', () => {
      const { lifetime, at } = established({ initiator: true });
      lifetime.onReport('untrusted');
      lifetime.onReport('outdated');
      expect([lifetime.standing, at(1)]).to.eql(['untrusted', 'untrusted']);
    });
  });

  describe("after its peer's CA has been removed", () => {
    const stages: [string, Partial<typeof DEFAULTS>, Record<number, string>][] = [
      [
        'is outdated after one interval, takes no calls 10 % later, and is closed 10 % after its maximum age',
        {},
        {
          999: 'current',
          1000: 'outdated',
          1099: 'outdated',
          1101: 'untrusted',
          110000: 'untrusted',
          110001: 'closed',
        },
      ],
      ['waits for a longer reload interval', { reloadIntervalMs: 5_000 }, { 4999: 'current', 5000: 'outdated' }],
      ['waits for a longer check interval', { certificateCheckMs: 5_000 }, { 4999: 'current', 5000: 'outdated' }],
      [
        'takes calls until it is closed if the client cannot replace it',
        { isReplaceable: false },
        { 110000: 'outdated', 110001: 'closed' },
      ],
      ['is closed by a client, too', { initiator: true }, { 110000: 'untrusted', 110001: 'closed' }],
      ['takes no calls, but stays open without a maximum age', { connectionAgeMsMax: 0 }, { 9000000: 'untrusted' }],
    ];
    for (const [name, changes, expected] of stages) {
      it(name, () => {
        const { tls, at, warnings } = established(changes);
        tls.trust = { authorities: [] };
        expect(at(0)).to.equal('current');
        expect(Object.keys(expected).map((ageMs) => at(Number(ageMs)))).to.eql(Object.values(expected));
        expect(warnings).to.eql(['an open connection is no longer trusted']);
      });
    }

    it('gives an old connection one interval, and then closes it with the cause', () => {
      const { lifetime, tls, clock, at } = established();
      tls.trust = { authorities: [] };
      expect([2 * AGE_MS, 2 * AGE_MS + 999].map(at)).not.to.include('closed');
      const reason = lifetime.check(clock.nowMs() + 1);
      expect(reason).to.include({ reason: 'UNAUTHENTICATED', wasOpen: true });
      expect(reason?.message).to.include('client first cannot be trusted');
    });

    it('recovers if the CA returns, and starts a new interval at the next removal', () => {
      const { tls, at } = established();
      tls.trust = { authorities: [] };
      expect([0, 2_000].map(at)).to.eql(['current', 'untrusted']);
      tls.trust = { authorities: roots };
      expect(at(3_000)).to.equal('current');
      tls.trust = { authorities: [] };
      expect([4_000, 4_999, 5_000].map(at)).to.eql(['current', 'current', 'outdated']);
    });

    it("does not improve on the server's report", () => {
      const { lifetime, tls, at } = established({ initiator: true });
      lifetime.onReport('untrusted');
      tls.trust = { authorities: [] };
      expect([0, 1_000].map(at)).to.eql(['untrusted', 'untrusted']);
    });

    it('is untrusted if that concerns any one of its handshakes', () => {
      for (const remaining of roots) {
        const { lifetime, tls, at } = established();
        lifetime.onHandshake(peers[1]!, 'own');
        tls.trust = { authorities: [remaining] };
        expect([0, 2_000].map(at)).to.eql(['current', 'untrusted']);
      }
    });
  });

  it("is untrusted after its peer's CA has expired", () => {
    const { at } = established({ connectionAgeMsMax: 0 });
    expect([0, 2 * DAY_MS, 2 * DAY_MS + 2_000].map(at)).to.eql(['current', 'current', 'untrusted']);
  });

  describe('gives streams, to leave a replaced connection,', () => {
    /** For each handshake, how long the peer's certificate and this node's are still valid. */
    type Validity = [peerMs: number, ownMs: number];
    const long: Validity = [DAY_MS, DAY_MS];
    const delays: [string, number, Validity[], number][] = [
      ['10 % of the maximum age', AGE_MS, [long], 10_000],
      ["half of the time that the peer's certificate has left", AGE_MS, [[6_000, DAY_MS]], 3_000],
      ["half of the time that this node's old certificate has left", AGE_MS, [[DAY_MS, 4_000]], 2_000],
      ['half of the time that the first of several handshakes has left', AGE_MS, [[DAY_MS, 4_000], long], 2_000],
      ["half of the certificates' time if there is no maximum age", 0, [long], DAY_MS / 2],
      ['no time after a certificate has expired', AGE_MS, [[-1_000, DAY_MS]], 0],
    ];
    for (const [name, connectionAgeMsMax, handshakes, expectedMs] of delays) {
      it(name, () => {
        const { lifetime, tls, clock } = open({ connectionAgeMsMax });
        for (const [peerMs, ownMs] of handshakes) {
          tls.identity = { notAfterMs: clock.wallMs() + ownMs };
          lifetime.onHandshake({ ...peers[0]!, notAfterMs: clock.wallMs() + peerMs }, 'own');
        }
        tls.identity = { notAfterMs: Number.POSITIVE_INFINITY };
        expect(lifetime.moveDelayMs).to.equal(expectedMs);
      });
    }
  });
});
