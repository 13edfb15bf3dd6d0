import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { ensureNodeCertificate } from '../../../src/certs/index.js';
import { temporaryDirectory } from '../../support/certs.js';

const CHILD = fileURLToPath(new URL('./issuing-process.js', import.meta.url));

describe('certificates issued by several processes concurrently', () => {
  it('result in one CA and one matching key pair per node', async () => {
    const dir = temporaryDirectory();
    const children = Array.from({ length: 4 }, () => fork(CHILD, [dir]));
    const exits = children.map((child) => once(child, 'exit'));
    await Promise.all(children.map((child) => once(child, 'message')));
    for (const child of children) child.send('go');
    for (const exit of exits) expect((await exit)[0]).to.equal(0);
    // Both check that key, certificate and CA match.
    for (const id of ['w1', 'w9']) await ensureNodeCertificate({ dir, role: 'worker', id });
    await ensureNodeCertificate({ dir, role: 'director', id: 'd1' });
    const names = ['ca', 'd1', 'w1', 'w9'].flatMap((name) => [`${name}.crt`, `${name}.key`]);
    expect(readdirSync(dir).sort()).to.deep.equal([...names, 'denied.txt'].sort());
  });
});
