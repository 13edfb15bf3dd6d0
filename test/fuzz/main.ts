/**
 * `npm run fuzz -- [TARGET...] [--runs N] [--seed SEED] [--keep]` gives the decoders random inputs, N for each target.
 * It prefers inputs similar to those that took new branches of the code. Without a target it tests all. `--keep` adds
 * inputs for branches that the corpus does not reach yet. An input with which a decoder violates its contract is always
 * added. Exit code 0: no violation, 1: a violation, 2: usage.
 */
import { parseArgs } from 'node:util';
import { addToCorpus, readCorpus, targetFile, targetNames } from './engine/files.js';
import { type FuzzProgress, fuzz } from './engine/fuzz.js';

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      runs: { type: 'string', default: '100000' },
      seed: { type: 'string', default: String(Date.now()) },
      keep: { type: 'boolean', default: false },
    },
  });
  const names = targetNames();
  const unknown = positionals.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new Error(`there is no target ${unknown}; there are ${names.join(', ')}`);
  const runs = Number(values.runs);
  if (!Number.isSafeInteger(runs) || runs < 1)
    throw new Error(`--runs is ${values.runs}; allowed: a whole number from 1 on`);
  const targets = positionals.length > 0 ? positionals : names;
  const startMs = performance.now();
  const failed: string[] = [];
  let total = 0;
  for (const target of targets) {
    const beginMs = performance.now();
    const onProgress = progressPrinter(target, runs);
    const corpus = [...readCorpus(target).values()];
    const report = await fuzz({ file: targetFile(target), corpus, runs, seed: values.seed, onProgress });
    const { fault, found } = report;
    total += report.runs;
    print(`${target}: ${describe(report)}, ${secondsSince(beginMs)} s${fault === undefined ? '' : ', FAILED'}`);
    if (values.keep) for (const input of found) addToCorpus(target, input);
    if (fault === undefined) continue;
    failed.push(target);
    print(`${fault.message}\nThe input is kept as ${addToCorpus(target, fault.input)}. To see where it fails:`);
    print(`npx mocha dist/test/fuzz/corpus/replay.test.js --grep ${target}`);
  }
  const result = failed.length === 0 ? 'ok' : `${failed.join(', ')} FAILED`;
  print(
    `${result}, ${count(total)} inputs for ${targets.length} targets in ${secondsSince(startMs)} s, seed ${values.seed}`,
  );
  return failed.length === 0 ? 0 : 1;
}

/** Shows the progress on one line of a terminal, and as periodic lines elsewhere. */
function progressPrinter(target: string, runs: number): (progress: FuzzProgress) => void {
  const { isTTY } = process.stdout;
  let seconds = 0;
  return (progress) => {
    seconds += 1;
    const percent = Math.floor((100 * progress.runs) / runs);
    if (isTTY) process.stdout.write(`\r${target}: ${percent} %, ${describe(progress)}\u001b[K`);
    else if (seconds % PLAIN_SECONDS === 0) print(`${target}: ${percent} %, ${describe(progress)}`);
  };
}

function describe({ runs, inputs, branches, branchesMax }: FuzzProgress): string {
  return `${count(runs)} inputs, ${count(inputs)} of them kept, ${branches} of ${branchesMax} branches`;
}

function secondsSince(startMs: number): string {
  return ((performance.now() - startMs) / 1_000).toFixed(1);
}

function count(value: number): string {
  return value.toLocaleString('en');
}

function print(line: string): void {
  process.stdout.write(`${process.stdout.isTTY ? '\r\u001b[K' : ''}fuzz: ${line}\n`);
}

const PLAIN_SECONDS = 30;

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`fuzz: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 2;
}
