import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { messageOf, silentLogger } from '../../../../src/base/index.js';
import { loadSetup, type Setup, tearDown } from '../../../../src/cli/serving/load-setup.js';
import { createLogger } from '../../../../src/cli/serving/logging.js';
import { temporaryDirectory } from '../../../support/certs.js';

function load(source: string, name = 'setup.mjs'): Promise<Setup> {
  const file = join(temporaryDirectory(), name);
  writeFileSync(file, source);
  return loadSetup(file);
}

describe('the module of --setup', () => {
  afterEach(() => Reflect.deleteProperty(process.env, 'FLOTILLA_RUNNER_SETUP'));

  it('may use named exports, a default export or CommonJS', async () => {
    for (const setup of [
      await load('export const interceptors = [(next) => next], logger = undefined;'),
      await load('export default { interceptors: [(next) => next] };'),
      await load('module.exports = { teardown() {}, interceptors: [(next) => next] };', 'setup.cjs'),
    ]) {
      expect(setup.interceptors).to.have.length(1);
    }
  });

  for (const [source, message] of [
    ['export default [];', 'at least one of: interceptors, logger, teardown'],
    ['export const interceptors = (next) => next;', 'an array of functions'],
    ['export const interceptors = [false];', 'an array of functions'],
    ['export const logger = { warn() {} };', 'debug, info, warn and error'],
    ['function tracing() {} export const interceptors = [tracing];', 'did you mean tracing()?'],
    ['export const logger = null;', 'debug, info, warn and error'],
    ['export const teardown = Promise.resolve();', 'teardown as a function'],
    ['export const logger = console, tearDown = () => {};', 'did you mean teardown?'],
    ['export const = 1;', 'setup.mjs:1'],
  ] as const) {
    it(`is rejected with the cause for: ${source}`, async () => {
      expect(await load(source).catch(messageOf))
        .to.be.a('string')
        .that.includes(message);
    });
  }

  it('receives the failure of its teardown in its logger, also after SIGUSR2', async () => {
    const entries: object[] = [];
    const err = new Error('no collector');
    const logger = createLogger({ level: 'silent', base: { id: 'w1' } });
    logger.redirect({ ...silentLogger, error: (fields) => entries.push(fields) });
    logger.switchLevel();
    await tearDown({ teardown: () => Promise.reject(err) }, logger);
    expect(entries).to.deep.equal([{ id: 'w1', err }]);
  });
});
