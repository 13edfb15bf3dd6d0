/**
 * Tests with real sockets and processes are retried once when they fail, which tells a flaky test from a broken one. Under
 * `.ci/run` both are failures: see `test-report.cjs`. Unit tests and simulations depend on nothing outside, so they get no retry.
 */
const REAL = /[\\/]test[\\/](?:integration|process)[\\/]/;
const FRAMES_MAX = 6;

// Tests cause failures on purpose. FLOTILLA_LOG=warn shows the log output of nodes that have no logger.
process.env.FLOTILLA_LOG ??= 'silent';
// An addon from `flotilla engine build` must not change the engine of the tests, so this names a folder that does not exist.
process.env.FLOTILLA_ADDON_DIR = require('node:path').join(__dirname, 'no-addons');

exports.mochaHooks = {
  /** A commit gives the same result each time. `PROPERTY_SEED=N` or `PROPERTY_SEED=random` tries other inputs. */
  async beforeAll() {
    const seed = process.env.PROPERTY_SEED ?? '1';
    if (seed !== 'random') (await import('fast-check')).configureGlobal({ seed: Number(seed) });
  },
  beforeEach() {
    if (REAL.test(this.currentTest?.file ?? '')) this.currentTest.retries(1);
  },
  afterEach() {
    const test = this.currentTest;
    if (test !== undefined && test.currentRetry() > 0)
      console.log(`    tried twice: ${test.fullTitle()}: ${test.state}`);
  },
};

/** `this` is the runner, the only object that receives a first attempt's error. With --parallel, it is the main process's. */
exports.mochaGlobalSetup = function () {
  this.on('retry', (test, error) => console.log(`    first try: ${test.fullTitle()}:\n${describe(error)}`));
};

/** The whole message, and the first lines of the stack. */
function describe(error) {
  const lines = String(error?.stack ?? error).split('\n');
  const isFrame = (line) => /^\s+at /.test(line);
  const frames = lines.filter(isFrame).slice(0, FRAMES_MAX);
  return [...lines.filter((line) => !isFrame(line)), ...frames].map((line) => `      ${line.trimEnd()}`).join('\n');
}
