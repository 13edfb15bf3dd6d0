import { accessSync, constants, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { FlotillaError } from '../../base/index.js';
import { reportHtml } from '../../dashboard/index.js';
import { withClient } from '../connect-client.js';
import { EXIT_FAILED, EXIT_OK, systemCode, UsageError } from '../failure.js';
import { readJson, readJsonLinesFile } from '../input/read-input.js';
import { formatTime } from '../output/format.js';
import { print, printError, printJson } from '../output/print.js';
import { writeAtomically } from '../output/write-file.js';
import { StopRequest } from '../serving/stop-request.js';
import type { LoadFlags } from './load-flags.js';
import { LoadTest, type TestResult } from './load-test.js';
import { verdictText } from './report-text.js';
import { systemLoadClock } from './run-load.js';
import { TestPeriod } from './test-period.js';
import { Timeline } from './timeline.js';
import { methodWorkload, scriptWorkload } from './workload.js';

/** Runs `flotilla loadtest`. Resolves to the exit code. */
export async function runLoadtest(method: string, flags: LoadFlags): Promise<number> {
  // Check the files before connecting, so that a mistake in one is reported immediately.
  if (flags.report !== undefined) requireWritable(flags.report);
  const inputs = await readInputs(flags);
  // The module loader belongs to the code of workers, which other tests do not need.
  const script = flags.script === undefined ? undefined : await (await import('./script.js')).loadScript(flags.script);
  return await withClient(flags, { timeoutMs: flags.timeout }, async (client) => {
    const interrupt = new AbortController();
    const timeline = flags.report === undefined ? undefined : new Timeline();
    const period = new TestPeriod(systemLoadClock, interrupt.signal, Boolean(flags.warmup), timeline);
    const parts = { client, flags, period, inputs };
    const workload = await (script === undefined ? methodWorkload(method, parts) : scriptWorkload(script, parts));
    const stop = new StopRequest();
    void stop.requested.then(() => interrupt.abort());
    try {
      const test = new LoadTest({ name: flags.script ?? method, workload, ...parts });
      return await publish(await (flags.sweep === undefined ? test.runConstant() : test.runSweep(flags.sweep)), flags);
    } finally {
      stop.release();
      await workload.cleanUp?.();
    }
  });
}

async function readInputs({ input, inputFile }: LoadFlags): Promise<unknown[] | undefined> {
  if (inputFile === undefined) return input === undefined ? undefined : [await readJson(input)];
  const inputs = await Array.fromAsync(readJsonLinesFile(inputFile), ({ value }) => value);
  if (inputs.length === 0) throw new UsageError(`${inputFile} is empty; it must have one JSON value on each line`);
  if (inputs.length === 1 && Array.isArray(inputs[0])) {
    printError(`flotilla: ${inputFile} has one line, so each call gets the whole array; \`jq -c '.[]'\` splits it`);
  }
  return inputs;
}

/** Prints the result, writes its page, and returns the exit code. */
async function publish({ report, text, page }: TestResult, flags: LoadFlags): Promise<number> {
  const hasPassed = report.verdict === 'passed';
  if (!flags.json) print(text);
  else {
    printJson(report);
    if (!hasPassed) printError(verdictText(report));
  }
  if (flags.report !== undefined) {
    const origin = [
      ['cluster', flags.connect.join(', ')],
      ['ended', formatTime(Date.now())],
    ] as const;
    const contents = page();
    const html = reportHtml({ ...contents, summary: [...contents.summary, ...origin] });
    await writeAtomically(flags.report, Buffer.from(html), 0o666);
    printError(`flotilla: wrote ${flags.report}`);
  }
  return hasPassed ? EXIT_OK : EXIT_FAILED;
}

function requireWritable(file: string): void {
  let problem: string | undefined;
  try {
    accessSync(dirname(file), constants.W_OK);
    const isFile = statSync(file, { throwIfNoEntry: false })?.isFile() ?? /[^/\\]$/.test(file);
    if (!isFile) problem = 'not a regular file';
  } catch (error) {
    problem = systemCode(error);
  }
  if (problem === undefined) return;
  throw new FlotillaError('FILE_UNUSABLE', `${file} cannot be written (${problem}); choose another file`);
}
