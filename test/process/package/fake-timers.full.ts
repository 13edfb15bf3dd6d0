import { expect } from 'chai';
import { passedWithFakeTimers } from './fake-timers/run.js';
import { INSTALL_TIMEOUT_MS, JEST } from './installation.js';
import { Project, removeProjects } from './project.js';
import { makeSources } from './sources.js';

/** Together with the case in `package.slow.ts`, these cover each pair of a runner, a step and a protocol. */
const CASES = [
  ['jest', 'import', 'tcp'],
  ['jest', 'start', 'quic'],
  ['vitest', 'import', 'quic'],
  ['vitest', 'start', 'tcp'],
  ['vitest', 'call', 'tcp'],
  ['node:test', 'import', 'tcp'],
  ['node:test', 'start', 'tcp'],
  ['node:test', 'call', 'quic'],
] as const;

describe('the package under fake timers', () => {
  let project: Project;

  before(async function () {
    this.timeout(INSTALL_TIMEOUT_MS);
    project = new Project();
    await project.run('npm', 'install', (await makeSources()).tarball, JEST);
  });

  after(removeProjects);

  for (const [runner, from, protocol] of CASES) {
    it(`works on ${protocol} if ${runner} fakes them before the first ${from}`, async () => {
      expect(await passedWithFakeTimers(project, runner, from, protocol)).to.equal(runner === 'node:test' ? 8 : 13);
    });
  }
});
