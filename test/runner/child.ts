/** A child process of the test runner. It runs one file after another with mocha, so that modules are loaded only once. */
import { readFileSync } from 'node:fs';
import { inspect } from 'node:util';
import Mocha from 'mocha';
import './environment.js';
import { type FileRequest, type FileResult, fileFailure, type Outcome } from './messages.js';
import { isDeterministic, testTimeoutMs } from './test-files.js';

const TIMEOUT_MS = testTimeoutMs();
/** Keeps mocha's own timer from firing. Unlike 0, it differs from the value with which a test turns its timeout off. */
const UNREACHED_TIMEOUT_MS = 2 ** 30;
const CLOCK_TICK_MS = 10;

process.on('disconnect', () => process.exit());
process.on('message', async (request: FileRequest) => {
  process.send!(await runFile(request).catch((error: unknown) => fileFailure(request.file, describeError(error))));
});

/** A test may await a promise long after its rejection, so only those count that are still unhandled when the file ends. */
const unhandled = new Map<Promise<unknown>, unknown>();
process.on('unhandledRejection', (reason, promise) => unhandled.set(promise, reason));
process.on('rejectionHandled', (promise) => unhandled.delete(promise));

async function runFile({ file, grep }: FileRequest): Promise<FileResult> {
  const [startMs, startCpuMs] = [performance.now(), cpuMs()];
  const mocha = new Mocha({ forbidOnly: true, reporter: Mocha.reporters.Base });
  mocha.timeout(isDeterministic(file) ? UNREACHED_TIMEOUT_MS : TIMEOUT_MS);
  if (grep !== undefined) mocha.grep(grep);
  await mocha.addFile(`dist/${file.replace(/\.ts$/, '.js')}`).loadFilesAsync();

  let passed = 0;
  const failed: Outcome[] = [];
  const skipped: Outcome[] = [];
  await new Promise((resolve) => {
    const runner = mocha.run(resolve);
    if (isDeterministic(file)) limitUnstarvedTime(runner);
    runner.on('pass', () => {
      passed += 1;
    });
    runner.on('fail', (test, error) => failed.push({ title: test.fullTitle(), detail: describeError(error) }));
    runner.on('pending', (test) =>
      skipped.push({ title: test.fullTitle(), detail: test.err?.message ?? 'no reason given' }),
    );
  });
  mocha.dispose();
  for (const reason of unhandled.values()) failed.push({ title: 'unhandled rejection', detail: describeError(reason) });
  unhandled.clear();
  return { file, passed, failed, skipped, wallMs: performance.now() - startMs, cpuMs: cpuMs() - startCpuMs };
}

/**
 * Replaces mocha's timeout. A process with low priority can wait for a core for minutes, so only the time counts in which it
 * runs or has nothing to do.
 */
function limitUnstarvedTime(runner: Mocha.Runner): void {
  const nowMs = (): number => ownCpuMs() + performance.eventLoopUtilization().idle;
  let startMs = nowMs();
  let test: Mocha.Test | undefined;
  const timer = setInterval(() => {
    if (test?.timeout() === 0 || nowMs() - startMs < TIMEOUT_MS) return;
    startMs = nowMs();
    throw new Error(`Timeout of ${TIMEOUT_MS} ms exceeded, not counting the wait for a core`);
  }, 1_000);
  const restart = (next?: Mocha.Test): void => {
    test = next;
    startMs = nowMs();
  };
  runner.on('test', restart);
  runner.on('test end', () => restart());
  runner.on('end', () => clearInterval(timer));
}

function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function cpuMs(): number {
  if (process.platform !== 'linux') return ownCpuMs();
  const fieldsAfterName = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)!.split(' ');
  const [childUserTicks, childSystemTicks] = fieldsAfterName.slice(13, 15).map(Number);
  return ownCpuMs() + (childUserTicks! + childSystemTicks!) * CLOCK_TICK_MS;
}

function describeError(error: unknown): string {
  if (!(error instanceof Error)) return inspect(error);
  const { stack = '', message, cause, actual, expected } = error as Error & { actual?: unknown; expected?: unknown };
  const parts = [stack.includes(message) ? stack : `${message}\n${stack}`];
  // The base reporter has converted both to text if the assertion asks for a diff.
  if (typeof actual === 'string' && typeof expected === 'string') {
    parts.push(Mocha.reporters.Base.generateDiff(actual, expected));
  }
  if (cause !== undefined) parts.push(`Caused by: ${inspect(cause)}`);
  return parts.join('\n');
}
