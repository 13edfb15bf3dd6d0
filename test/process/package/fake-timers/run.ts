import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../examples/program.js';
import type { Project } from '../project.js';

/**
 * Runs the tests in this folder in a project that has the package and Jest. Resolves to their number if all pass.
 *
 * @param from the step before which the timers are faked
 */
export async function passedWithFakeTimers(
  project: Project,
  runner: keyof typeof RUNNERS | 'vitest',
  from: 'import' | 'start' | 'call',
  protocol: 'quic' | 'tcp',
): Promise<number> {
  cpSync(join(ROOT, 'test/process/package/fake-timers'), join(project.folder, 'fake-timers'), { recursive: true });
  project.write(
    'fake-env.cjs',
    `Object.assign(process.env, { FAKE_FROM: '${from}', FLOTILLA_PROTOCOL: '${protocol}' });`,
  );
  const preload = '--require=./fake-env.cjs';
  if (runner === 'vitest') return (await project.vitest(['with-vitest', TIMEOUT], [preload])).numPassedTests;
  const output = await project.node(preload, ...RUNNERS[runner]);
  return Number(/(?:"numPassedTests":|# pass )(\d+)/.exec(output)?.[1]);
}

const TIMEOUT = '--testTimeout=120000';
const RUNNERS = {
  // Outside that folder, Jest would take the `.snap` files of directors for obsolete snapshots.
  jest: [
    'node_modules/jest/bin/jest.js',
    '--roots=fake-timers',
    '--testRegex=with-jest',
    '--json',
    '--transform={}',
    TIMEOUT,
  ],
  'node:test': ['--test-reporter=tap', 'fake-timers/with-node.cjs'],
};
