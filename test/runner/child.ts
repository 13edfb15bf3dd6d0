/** A child process of the test runner. It runs one file after another with mocha, so that modules are loaded only once. */
import { inspect } from 'node:util';
import Mocha from 'mocha';
import './environment.js';
import { type FileRequest, type FileResult, fileFailure, type Outcome } from './messages.js';
import { isDeterministic, testTimeoutMs } from './test-files.js';
import { limitUnstarvedTime, ownCpuMs, readTask } from './unstarved-timeout.js';

const TIMEOUT_MS = testTimeoutMs();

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
  mocha.timeout(TIMEOUT_MS);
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

function cpuMs(): number {
  return ownCpuMs() + (process.platform === 'linux' ? readTask('/proc/self').reapedCpuMs : 0);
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
