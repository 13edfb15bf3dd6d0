import { spawnSync } from 'node:child_process';
import { skip } from './skip.js';

/**
 * Runs `promtool` of Prometheus, from PATH or the variable PROMTOOL, and returns its exit code and output: `0 ` if it prints
 * nothing. Skips the test where it is not installed.
 */
export function promtool(test: Mocha.Context, args: readonly string[], input = ''): string {
  const { error, status, stdout, stderr } = spawnSync(process.env.PROMTOOL ?? 'promtool', args, { input });
  if ((error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT')
    skip(test, 'promtool is missing: export $(.ci/tool promtool)');
  return `${status} ${stdout}${stderr}`;
}
