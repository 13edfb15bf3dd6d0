import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import { AccessControl, type DeniedCertificate } from '../../../src/access/index.js';
import { silentLogger } from '../../../src/base/index.js';
import { allFingerprints } from '../../../src/certs/index.js';
import { Revocations } from '../../../src/director/access/revocations.js';

/** A director's deny list. It cannot lose the director whose key is `needed`. */
function director() {
  const control = new AccessControl();
  const entries = new Map<string, DeniedCertificate>();
  const warnings: string[] = [];
  /** The entries that the cluster has committed, and this director has not applied yet. */
  const unapplied: DeniedCertificate[] = [];
  const counts = { rotations: 0 };
  const apply = () =>
    control.replace({ rules: [], denied: [...new Set([...entries.values()].flatMap(allFingerprints))] });
  function store(entry: DeniedCertificate): void {
    entries.set(entry.fingerprint, entry);
    apply();
  }
  const revocations = new Revocations({
    records: {
      control,
      get deniedCertificates() {
        return [...entries.values()];
      },
      sync: async () => {
        for (const entry of unapplied.splice(0)) store(entry);
      },
      amendDenial: async (_entry, amended) => store(amended),
      readmit: async (fingerprint) => void entries.delete(fingerprint),
    },
    guardDenial: (revoked, _timeoutMs, deny) =>
      revoked.has('needed') ? Promise.reject(new Error('majority')) : deny(),
    ticketKeys: {
      rotate: async () => {
        counts.rotations += 1;
      },
    },
    logger: { ...silentLogger, warn: (_fields, message) => warnings.push(String(message)) },
  });
  const see = (fingerprint: string, keyFingerprint: string, ...relatedFingerprints: string[]) =>
    control.seen.add({ fingerprint, keyFingerprint, relatedFingerprints });
  const deny = (fingerprint: string) => store(revocations.entryFor({ fingerprint, note: '' }));
  return { control, counts, entries, unapplied, warnings, revocations, store, see, deny };
}

describe('an entry of the deny list', () => {
  for (const name of ['old', 'new', 'key']) {
    it(`for the fingerprint "${name}" gets all certificates of the key that were seen before`, () => {
      const { control, see, deny } = director();
      see('other', 'other key');
      see('old', 'key');
      see('new', 'key');
      deny(name);
      expect(control.state?.denied).to.have.members(['old', 'new', 'key']);
    });
  }

  it('gets the key of a renewal that is seen later', async () => {
    const { control, see, deny } = director();
    deny('old');
    see('new', 'key', 'old');
    await setImmediate();
    expect(control.state?.denied).to.have.members(['old', 'new', 'key']);
  });

  it('that another director has stored gets the key that this one knows', async () => {
    const { control, see, store } = director();
    see('old', 'key');
    store({ fingerprint: 'old', note: '' });
    await setImmediate();
    expect(control.state?.denied).to.have.members(['old', 'key']);
  });

  it('replaces the ticket keys when it gets its key, but not for each further certificate', async () => {
    const { counts, see, deny } = director();
    deny('old');
    for (const fingerprint of ['old', 'new']) {
      see(fingerprint, 'key');
      await setImmediate();
      expect(counts.rotations).to.equal(1);
    }
  });

  it('does not spread to another key', async () => {
    const { control, see, deny } = director();
    see('old', 'key');
    deny('old');
    see('other', 'other key', 'old');
    await setImmediate();
    expect(control.state?.denied).to.have.members(['old', 'key']);
  });

  it('does not get the key of a director that the cluster needs', async () => {
    const { control, warnings, see, deny } = director();
    deny('old');
    see('old', 'needed');
    await setImmediate();
    expect([control.state?.denied, warnings.length]).to.deep.equal([['old'], 1]);
  });

  it('stays small if the key is renewed for ever', async () => {
    const { control, see, deny } = director();
    deny('key');
    for (let count = 0; count < 40; count += 1) {
      see(`renewal ${count}`, 'key');
      await setImmediate();
    }
    expect(control.state?.denied).to.have.lengthOf(33);
  });

  it('is removed by a director that has not applied it yet', async () => {
    const { entries, unapplied, revocations } = director();
    unapplied.push({ fingerprint: 'old', note: '' });
    await revocations.readmit({ fingerprint: 'old' });
    expect([...unapplied, ...entries.values()]).to.deep.equal([]);
  });

  it('gets the key of a certificate in use, however many others were seen', () => {
    const { control, see, deny } = director();
    for (let count = 0; count < 16_384; count += 1) {
      if (count % 10_000 === 0) see('in use', 'key');
      see(`other ${count}`, `key ${count}`);
    }
    deny('in use');
    deny('other 0');
    expect(control.state?.denied).to.have.members(['in use', 'key', 'other 0']);
  });

  it('is removed together with the other entries for its key', async () => {
    const { entries, revocations, store } = director();
    for (const fingerprint of ['old', 'new', 'other']) {
      store({ fingerprint, note: '', keyFingerprint: fingerprint === 'other' ? 'other key' : 'key' });
    }
    await revocations.readmit({ fingerprint: 'new' });
    expect([...entries.keys()]).to.deep.equal(['other']);
  });
});
