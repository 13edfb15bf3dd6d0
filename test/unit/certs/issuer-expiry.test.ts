import { expect } from 'chai';
import { issuerExpiryOf, parseCredentials } from '../../../src/certs/index.js';
import { type Authority, authority, issue } from '../../support/pki.js';

const DAY_MS = 86_400_000;

function ca(name: string, days: number, by?: Authority, renews?: Authority): Promise<Authority> {
  return authority(name, by, { notAfter: new Date(Date.now() + days * DAY_MS), ...(renews && { key: renews.key }) });
}

/** Checks both orders of the files. */
async function expectFirst(by: Authority, sent: Authority[], trusted: Authority[], expected?: string): Promise<void> {
  const { cert, key } = await issue({ role: 'worker', id: 'w1', by });
  for (const isReversed of [false, true]) {
    const file = (all: Authority[]): string => (isReversed ? all.toReversed() : all).map(({ pem }) => pem).join('');
    const pem = { ca: file(trusted), cert: cert + file(sent), key };
    const first = issuerExpiryOf(parseCredentials(pem, { ca: 'ca', cert: 'cert', key: 'key' }));
    expect(first && `${first.kind} ${first.subject} ${Math.round((first.notAfterMs - Date.now()) / DAY_MS)}`).to.equal(
      expected,
    );
  }
}

describe('the CA of a chain that expires first', () => {
  it('is the root or an intermediate, in either file', async () => {
    const root = await ca('Root', 10);
    for (const [days, expected] of [
      [3, 'intermediate CN=Sub 3'],
      [20, 'root CN=Root 10'],
    ] as const) {
      const sub = await ca('Sub', days, root);
      await expectFirst(sub, [sub, root], [root], expected);
      await expectFirst(sub, [], [sub, root], expected);
    }
  });

  it('is the root if the intermediate is capped at its date', async () => {
    const notAfter = new Date(Date.now() + 3 * DAY_MS);
    const root = await authority('Root', undefined, { notAfter });
    const sub = await authority('Sub', root, { notAfter });
    await expectFirst(sub, [sub], [root], 'root CN=Root 3');
  });

  it('is not an unrelated CA, even one with the same subject', async () => {
    const root = await ca('Root', 50);
    await expectFirst(root, [], [await ca('Old', 1), root, await ca('Root', 99)], 'root CN=Root 50');
  });

  it('is the latest renewal of a root or an intermediate', async () => {
    const old = await ca('Root', 3);
    const root = await ca('Root', 70, undefined, old);
    await expectFirst(old, [old], [old, await ca('Root', 9, undefined, old), root], 'root CN=Root 70');
    const sub = await ca('Sub', 2, root);
    await expectFirst(sub, [sub, await ca('Sub', 40, root, sub)], [old, root], 'intermediate CN=Sub 40');
  });

  it('is an old intermediate in the CA file, which handshakes prefer to a renewal in the chain', async () => {
    const root = await ca('Root', 70);
    const sub = await ca('Sub', 2, root);
    await expectFirst(sub, [await ca('Sub', 40, root, sub)], [sub, root], 'intermediate CN=Sub 2');
  });

  it('is a trusted new root, not the old one that has cross-signed it', async () => {
    const [old, next] = [await ca('Old', 3), await ca('New', 80)];
    const crossSigned = await ca('New', 40, old, next);
    await expectFirst(next, [crossSigned], [old, next], 'root CN=New 80');
    await expectFirst(next, [crossSigned], [old], 'root CN=Old 3');
  });

  it('is in the known part of a chain whose root only the peers have', async () => {
    const [root, other] = [await ca('Root', 50), await ca('Other', 1)];
    const sub = await ca('Sub', 3, root);
    await expectFirst(sub, [sub], [other], 'intermediate CN=Sub 3');
    await expectFirst(root, [], [other], undefined);
  });
});
