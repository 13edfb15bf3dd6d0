import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DEFAULT_COMPATIBILITY } from '../../../src/config/index.js';
import { COMPATIBILITIES } from '../../../src/config/schema/options.js';
import { type FileResult, fileFailure } from '../../runner/messages.js';
import type { Report } from '../../runner/report.js';
import { mayRetry } from '../../runner/retries.js';
import { testTimeoutMs } from '../../runner/test-files.js';
import { TestProcess } from '../../runner/test-process.js';
import { WITHOUT_EXTRA_AUTHORITIES } from '../../support/processes.js';
import { ACCEPTED_DIFFERENCES } from './accepted-differences.js';
import { applyDifferences, omittedTitles } from './differences.js';
import type { ReleasedTest } from './select.js';
import { stageRelease, type Target } from './stage.js';

const JOBS = 3;
/** Each of the demo's tests runs it again. One whole run is enough, because the others test its own checks and clean-up. */
const DEMO = { folder: 'test/process/demo/', omittedTitle: 'leaves no process behind' };

/** Runs each file in its own process. As in `npm test`, a failed file that may be retried runs again at the end, alone. */
export async function runTests(tests: readonly ReleasedTest[], report: Report): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'flotilla-behaviour-'));
  process.on('exit', () => rmSync(root, { recursive: true, force: true }));
  const stageOf = (test: ReleasedTest): string => join(root, `${test.release.version}-${targetOf(test)}`);
  for (const test of tests) {
    const stage = stageOf(test);
    if (existsSync(stage)) continue;
    const files = tests.filter((other) => stageOf(other) === stage).map(({ file }) => file);
    stageRelease(stage, test.release, files, targetOf(test));
  }

  const queue = [...tests];
  const retries: ReleasedTest[] = [];
  const job = async (): Promise<void> => {
    while (queue.length > 0) {
      const test = queue.shift()!;
      const result = await runFile(test, stageOf(test));
      report.add(result);
      if (result.failed.length > 0 && mayRetry(test.file.path)) retries.push(test);
    }
  };
  await Promise.all(Array.from({ length: JOBS }, job));
  for (const test of retries) {
    console.log(`\nRunning ${test.id} again, alone`);
    report.add(await runFile(test, stageOf(test)));
  }
}

function targetOf({ file }: ReleasedTest): Target {
  return file.isSimulated ? 'modules' : 'package';
}

async function runFile({ id, release, file: { path } }: ReleasedTest, stage: string): Promise<FileResult> {
  const omitted = omittedTitles(id, ACCEPTED_DIFFERENCES);
  if (path.startsWith(DEMO.folder)) omitted.push(DEMO.omittedTitle);
  // Only the embeddings example downloads something.
  const env = path.includes('/embeddings.') ? process.env : { ...process.env, ...WITHOUT_EXTRA_AUTHORITIES };
  const child = new TestProcess('normal', {
    cwd: stage,
    env: { ...env, FLOTILLA_COMPATIBILITY: compatibilityOf(release.version) },
  });
  const result = await child.run({ file: path, grep: patternWithout(omitted) });
  const problem = await child.close(testTimeoutMs());
  if (result.failed.length === 0) {
    if (problem !== undefined) return fileFailure(id, problem);
    if (result.passed + result.skipped.length === 0) return fileFailure(id, 'it ran no test');
  }
  return applyDifferences({ ...result, file: id }, ACCEPTED_DIFFERENCES);
}

/** The setting for a program of a release. Older programs take the oldest one, and those since 0.6.0 need none. */
function compatibilityOf(version: string): string {
  const { compare } = new Intl.Collator('en', { numeric: true });
  const minor = version.replace(/\.\d+$/, '');
  return COMPATIBILITIES.find((each) => each !== DEFAULT_COMPATIBILITY && compare(minor, each) <= 0) ?? '';
}

function patternWithout(titles: readonly string[]): string {
  const escaped = titles.map((title) => title.replace(/[^\w ]/g, '\\$&'));
  return `^${escaped.map((title) => `(?!.*${title})`).join('')}`;
}
