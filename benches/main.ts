/** Entry point of `npm run bench -- SUITE`, which runs one suite and prints its results. */
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { type BenchOptions, parseBenchArguments, UsageError, usage } from './harness/arguments.js';
import { barChartsOf } from './harness/bar-charts.js';
import { checkGoals } from './harness/goal.js';
import { runHeader, watchMachine } from './harness/machine.js';
import { profileChildren, profileReport } from './harness/profile.js';
import { Progress } from './harness/progress.js';
import type { Row } from './harness/row.js';
import type { Suite, Timeline } from './harness/suite.js';
import { renderTable } from './harness/table.js';
import { useTransport } from './systems/flotilla/transport.js';

process.exitCode = await main(process.argv.slice(2));

/**
 * Resolves to the exit code: 0 for success, 1 when the run failed or missed a goal with `--check`, 2 for wrong usage.
 */
async function main(argv: readonly string[]): Promise<number> {
  try {
    const suites = await loadSuites(argv[0]);
    const options = parseBenchArguments(argv, suites);
    if (options === undefined) {
      process.stdout.write(usage(suites));
      return 0;
    }
    const suite = suites[options.suite];
    if (suite === undefined) throw new UsageError(`unknown suite ${options.suite}`);
    const { fromFile } = options;
    const results = await (fromFile === undefined ? measure(suite, options) : readResults(fromFile, options.suite));
    return await report(suite, options, results);
  } catch (error) {
    process.stderr.write(`bench: ${error instanceof Error ? error.message : String(error)}\n`);
    return error instanceof UsageError ? 2 : 1;
  }
}

/** Loading all suites takes over a second. `suites/NAME.ts` exports `NAMESuite`, so a run loads only that. */
async function loadSuites(name = ''): Promise<Readonly<Record<string, Suite>>> {
  const file = new URL(`./suites/${name}.js`, import.meta.url);
  const suite: Suite | undefined =
    /^[a-z]+$/.test(name) && existsSync(file) ? (await import(file.href))[`${name}Suite`] : undefined;
  return suite === undefined ? (await import('./suites/registry.js')).SUITES : { [name]: suite };
}

interface Results {
  readonly rows: readonly Row[];
  readonly timelines: readonly Timeline[];
  /** The line below the table. */
  readonly footer: string;
}

async function measure(suite: Suite, options: BenchOptions): Promise<Results> {
  const usual = options.datagramBytes === undefined ? 'loopback size' : `at most ${options.datagramBytes} bytes`;
  process.stdout.write(`${runHeader(options.suite, suite.describe(options), suite.datagrams?.(options) ?? usual)}\n\n`);
  if (options.spreadPercent !== undefined) {
    process.stdout.write(`A case may end early, once its main spreads are below ${options.spreadPercent} %.\n\n`);
  }
  // An unusable file is reported before the run.
  if (options.jsonFile !== undefined) await writeFile(options.jsonFile, '[]\n');
  if (options.plotFile !== undefined) await writeFile(options.plotFile, '');
  const { datagramBytes = 'auto', longPackets, socketBufferBytes, collectAfterBytes } = options;
  useTransport({ datagramBytesMax: datagramBytes, longPackets, socketBufferBytes, collectAfterBytes });
  if (options.profileDir !== undefined) await profileChildren(options.profileDir);
  const progress = new Progress();
  const timelines: Timeline[] = [];
  const runFooter = watchMachine();
  const rows = await suite.run(options, progress, timelines).finally(() => progress.clear());
  return { rows, timelines, footer: runFooter() };
}

async function readResults(file: string, suite: string): Promise<Results> {
  const rows: unknown = JSON.parse(await readFile(file, 'utf8'));
  if (!Array.isArray(rows) || rows.length === 0 || rows.some((row) => row?.suite !== suite)) {
    throw new UsageError(`--from ${JSON.stringify(file)} does not hold results of the ${suite} suite`);
  }
  return { rows, timelines: [], footer: `read from ${file}` };
}

async function report(suite: Suite, options: BenchOptions, { rows, timelines, footer }: Results): Promise<number> {
  // In a run that names the engines, the preferred one stands for Flotilla.
  const subject =
    ['flotilla', 'addon', 'matrixai'].find((name) => rows.some(({ system }) => system === name)) ?? 'flotilla';
  process.stdout.write(`${suite.table?.(rows) ?? renderTable(rows, subject)}\n\n${footer}\n`);
  if (options.profileDir !== undefined) process.stdout.write(`\n${await profileReport(options.profileDir)}\n`);
  if (options.jsonFile !== undefined) await writeFile(options.jsonFile, `${JSON.stringify(rows, null, 2)}\n`);
  if (options.plotFile !== undefined) await writeFile(options.plotFile, await draw(suite, rows, timelines));
  if (options.smoke) return 0;
  const goals = suite.goals.map((goal) => (goal.system === 'flotilla' ? { ...goal, system: subject } : goal));
  // A suite may also have the same goal under the subject's own name.
  const outcomes = [...new Map(checkGoals(goals, rows).map((outcome) => [outcome.text, outcome])).values()];
  if (outcomes.length > 0) process.stdout.write(`\n${outcomes.map(({ text }) => text).join('\n')}\n`);
  return options.check && outcomes.some(({ reached }) => !reached) ? 1 : 0;
}

async function draw(suite: Suite, rows: readonly Row[], timelines: readonly Timeline[]): Promise<string> {
  const { drawBarCharts, drawLoadCurves, drawTimelines } = await import('./harness/plot.js');
  if (suite.curves !== undefined) return drawLoadCurves(suite.curves(rows));
  return timelines.length > 0 ? drawTimelines(timelines) : drawBarCharts(barChartsOf(rows, suite));
}
