import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { PRINT_LOADED_ETCD } from './loaded-code.js';

describe('the code for etcd clients', () => {
  it('is loaded only by a director that serves them, and not by the CLI', async () => {
    const url = (path: string): string => JSON.stringify(new URL(`../../../src/${path}.js`, import.meta.url));
    const program = `
      import { Cluster, Director } from ${url('index')};
      import { initCertificates } from ${url('entries/certs')};
      import { createProgram } from ${url('cli/program')};
      await createProgram(async () => undefined);
      ${PRINT_LOADED_ETCD}`;
    const args = ['--input-type=module', '--eval', program];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: temporaryDirectory() });
    expect(stdout).to.equal('false\ntrue\n');
  });
});
