/**
 * Entry point of `npm run demo -- [FILE...]`. It starts a cluster of processes, counts the terms of text files on it,
 * puts it under load, and kills a worker, the leader and the whole cluster. The last line is `demo: ok` with exit code 0,
 * or `demo: failed: WHY` with exit code 1. Invalid arguments give exit code 2.
 */
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { removeDemoData } from './demo-cluster.js';
import { killAll } from './node-process.js';
import { type DemoOptions, runDemo } from './run-demo.js';
import { Screen } from './screen.js';
import { defaultTexts, readTexts, UsageError } from './texts.js';
import { lastWait, waitingFor } from './until.js';

/**
 * After this long without progress, the demo prints what it is waiting for. A whole run takes about 50 seconds on 2
 * idle cores.
 */
const NOTICE_MS = 10_000;
/** After this long without progress, it fails, unless the machine has proved to be slow. */
const STUCK_MS = 180_000;
const LOAD_MS = 3_000;

process.exit(await main());

async function main(): Promise<number> {
  const root = projectRoot();
  let input: Input;
  try {
    input = readInput(root);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    console.error(`demo: ${error.message}`);
    return 2;
  }

  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => stop.abort(new Error(`interrupted by ${signal}`)));
  }
  process.on('exit', killAll);
  process.on('exit', removeDemoData);

  const screen = new Screen(process.stdout);
  setInterval(() => {
    const waiting = [...waitingFor].join(', and ') || 'this step ends';
    const seconds = Math.round(screen.silentMs / 1_000);
    if (isStuck(Math.max(performance.now() - screen.silentMs, lastWait.endedMs)))
      stop.abort(new Error(`no progress for ${seconds} s, while waiting until ${waiting}`));
    else if (screen.silentMs > NOTICE_MS) screen.notice(`  waiting for ${seconds} s until ${waiting}`);
  }, NOTICE_MS).unref();
  const cli = join(root, 'dist/src/cli/main.js');
  const serviceFile = join(root, 'dist/examples/demo/service.js');
  try {
    if (!existsSync(cli) || !existsSync(serviceFile)) throw new Error('the project is not built: run npm run build');
    await runDemo({ ...input, cli, serviceFile, loadMs: LOAD_MS, signal: stop.signal }, screen);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    screen.line(`\ndemo: failed: ${why.split('\n', 1)[0]}`);
    return 1;
  }
  screen.line('\ndemo: ok');
  return 0;
}

/**
 * On a machine that is short of CPU, restarting a node can take minutes, so the limit grows with the time that the earlier
 * steps have taken.
 *
 * @param progressMs the time from the start of this process to its last progress
 */
function isStuck(progressMs: number): boolean {
  return performance.now() - progressMs > Math.max(STUCK_MS, 2 * progressMs);
}

type Input = Pick<DemoOptions, 'texts' | 'textsName' | 'certs'>;

/** @throws UsageError */
function readInput(root: string): Input {
  const { values, positionals: files } = readArguments();
  // npm runs scripts in the project's folder, but file names are relative to the folder in which the user called it.
  const base = process.env.INIT_CWD ?? process.cwd();
  const certs = values.certs === undefined ? join(root, 'certs') : resolve(base, values.certs);
  if (files.length > 0) {
    return {
      texts: readTexts(files, base),
      textsName: files.length === 1 ? 'one file' : `${files.length} files`,
      certs,
    };
  }
  const texts = defaultTexts(root);
  return { texts, textsName: `${texts.length} texts: the book’s sources and the licences under node_modules`, certs };
}

function readArguments() {
  try {
    return parseArgs({ allowPositionals: true, options: { certs: { type: 'string' } } });
  } catch (error) {
    const [message] = (error as Error).message.split('\n', 1);
    throw new UsageError(`${message}; usage: npm run demo -- [--certs DIR] [FILE...]`);
  }
}

/** The repository root, whether this file runs from `examples` or from `dist/examples`. */
function projectRoot(): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(folder, 'package-lock.json'))) folder = dirname(folder);
  return folder;
}
