/** The test runner behind `npm test`. Exit code 0: all tests passed, 1: one failed or none was selected, 2: usage. */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { Report } from './report.js';
import { runFiles } from './schedule.js';
import { findTestFiles, isDeterministic, TIERS } from './test-files.js';

const USAGE = `usage: npm test -- [PATH...] [OPTION...]

A path is a folder in test, or a source file of any tier.

  --tier LIST     the tiers to run in folders: ${TIERS.join(', ')} (default: test)
  --only KIND     only the deterministic tests, or only those with sockets: deterministic, sockets
  --grep PATTERN  only the tests whose full title matches this regular expression
  --jobs N        the maximum number of socket test files that run concurrently
  --engine NAME   the QUIC engine: matrixai, addon`;
/** Each process needs several hundred MB of memory. */
const CORES_MAX = 4;

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      tier: { type: 'string', default: 'test' },
      grep: { type: 'string', short: 'g' },
      only: { type: 'string' },
      jobs: { type: 'string' },
      engine: { type: 'string' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  if (![undefined, 'matrixai', 'addon'].includes(values.engine)) throw new Error('--engine must be matrixai or addon');
  const tiers = values.tier.split(',');
  const unknown = tiers.find((tier) => !TIERS.includes(tier));
  if (unknown !== undefined) throw new Error(`there is no tier "${unknown}"`);
  const cores = Math.min(availableParallelism(), CORES_MAX);
  // Socket tests spend much of their time waiting.
  const socketJobs = Number(values.jobs ?? cores + 1);
  if (!Number.isInteger(socketJobs) || socketJobs < 1) throw new Error('--jobs must be a whole number above 0');
  const grep = values.grep === undefined ? undefined : new RegExp(values.grep).source;
  const files = findTestFiles(tiers, positionals.length > 0 ? positionals : ['test']).filter(selectorOf(values.only));
  if (values.engine !== undefined) process.env.FLOTILLA_ENGINE = values.engine;

  const report = new Report(process.env.CI_STEP_DIR);
  // A test that starts the runner must not add to the results of this run.
  Reflect.deleteProperty(process.env, 'CI_STEP_DIR');
  await runFiles(files, {
    deterministicJobs: Math.min(cores, socketJobs),
    socketJobs,
    grep,
    onResult: (result) => report.add(result),
    onRetry: (file) => console.log(`\nRunning ${file} again, alone`),
  });
  return report.finish() ? 0 : 1;
}

function selectorOf(only: string | undefined): (file: string) => boolean {
  if (only === undefined) return () => true;
  if (only === 'deterministic') return isDeterministic;
  if (only === 'sockets') return (file) => !isDeterministic(file);
  throw new Error('--only must be deterministic or sockets');
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`test: ${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
  process.exitCode = 2;
}
