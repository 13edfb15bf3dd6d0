import { EventEmitter } from 'node:events';
import { expect } from 'chai';
import { pino } from 'pino';
import { errorFields, guardedLogger, RpcError } from '../../../src/base/index.js';
import { standardLogger } from '../../../src/system/index.js';

/** What pino and the standard logger write for a thrown value. */
function logsOf(thrown: unknown): string[] {
  const lines: string[] = [];
  const write = (line: string): void => void lines.push(line);
  for (const logger of [pino({}, { write }), standardLogger({ write, level: 'warn' })]) {
    guardedLogger(logger).error(errorFields(thrown), 'failed');
  }
  expect(lines).to.have.length(2);
  return lines;
}

describe('a guarded logger', () => {
  const request = { config: { headers: { Authorization: 'secret' } }, detail: 'Key (pin)=(secret)', code: 'E_DENIED' };
  const denied = (): Error => Object.assign(new TypeError('denied'), request);
  const circular = denied();
  circular.cause = circular;
  const thrown = {
    'an error': denied(),
    'a frozen error': Object.freeze(denied()),
    'an error that is its own cause': circular,
    'a cause': new Error('outer', { cause: denied() }),
    'a member of an AggregateError': new AggregateError([denied()], 'all failed'),
    'a cause that is no error': new Error('outer', { cause: { ...request, message: 'denied' } }),
    'a value that is no error': { ...request, message: 'denied' },
  };
  for (const [what, value] of Object.entries(thrown)) {
    it(`writes the message but not the properties of ${what}`, () => {
      for (const line of logsOf(value)) expect(line).to.include('denied').and.not.include('secret');
    });
  }

  it('copies an error in any field', () => {
    const lines: string[] = [];
    guardedLogger(pino({}, { write: (line) => void lines.push(line) })).warn({ problem: denied() }, 'failed');
    expect(lines[0]).to.include('E_DENIED').and.not.include('secret');
  });

  it('keeps the class, the code and the stack of an error', () => {
    const error = denied();
    const { err } = JSON.parse(logsOf(error)[0]!);
    expect(err).to.deep.equal({ type: 'TypeError', message: 'denied', code: 'E_DENIED', stack: error.stack });
  });

  it("writes where a schema has rejected a value, but not the schema's message", () => {
    const issues = [{ path: 'card.pin', kind: 'invalid_type', message: 'secret' }];
    const error = RpcError.of('OUTPUT_INVALID', 'the output does not match its schema: "secret"', {
      details: { issues },
    });
    for (const line of [error, new Error('outer', { cause: error })].flatMap(logsOf)) {
      expect(line).to.include('its schema (invalid_type at card.pin)').and.not.include('secret');
    }
  });

  it("keeps the other members of the application's logger", () => {
    const lines: string[] = [];
    const original = pino({ level: 'warn' }, { write: (line) => void lines.push(line) });
    const logger = guardedLogger(original) as typeof original;
    logger.child({ part: 'cache' }).warn({}, 'full');
    expect(logger.level).to.equal('warn');
    expect(JSON.parse(lines[0]!)).to.include({ part: 'cache', msg: 'full' });
  });

  it('passes on assignments and all arguments', () => {
    const lines: string[] = [];
    const original = pino({ level: 'warn' }, { write: (line) => void lines.push(line) });
    const logger = guardedLogger(original) as typeof original;
    logger.level = 'debug';
    logger.debug({}, '%d entries', 3);
    expect(lines.map((line) => JSON.parse(line).msg)).to.deep.equal(['3 entries']);
  });

  it('can be narrowed to the type of the original', () => {
    const logger = guardedLogger(pino());
    expect('child' in logger).to.equal(true);
    expect(logger).to.be.instanceOf(EventEmitter);
  });
});
