import { EventEmitter } from 'node:events';
import { expect } from 'chai';
import { pino } from 'pino';
import { errorFields, guardedLogger, RpcError, silentLogger } from '../../../src/base/index.js';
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
    'an error with toJSON': Object.assign(
      new (class extends Error {
        toJSON = () => request;
      })('denied'),
      request,
    ),
    'an error whose code is an object': Object.assign(new Error('denied'), { code: request }),
    'a value that is no error': { ...request, message: 'denied' },
  };
  for (const [what, value] of Object.entries(thrown)) {
    it(`writes the message but not the properties of ${what}`, () => {
      for (const line of logsOf(value)) expect(line).to.include('denied').and.not.include('secret');
    });
  }

  const quoting = {
    "a URL's password": new Error('denied: postgres://app:se@secret@db/shop'),
    "a cause's password": new Error('denied', { cause: new Error('https://secret@host') }),
    "a thrown string's password": 'denied: redis://:secret@cache',
    'the later lines of a rejected value': new Error('denied: the input does not match its schema: {\nsecret }'),
    'a rejected value that only the stack has': Object.assign(new Error('denied'), {
      stack: 'Error: the input does not match its schema: secret',
    }),
  };
  for (const [what, value] of Object.entries(quoting)) {
    it(`omits ${what}`, () => {
      for (const line of logsOf(value)) expect(line).to.include('denied').and.not.include('secret');
    });
  }

  for (const field of ['err', 'error', 'cause']) {
    it(`describes a thrown object in the field ${field}`, () => {
      const lines: string[] = [];
      guardedLogger(pino({}, { write: (line) => void lines.push(line) })).warn({ [field]: request }, 'failed');
      expect(lines[0]).to.include('E_DENIED').and.not.include('secret');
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
    expect(logsOf(error)[1]).to.include('\n  TypeError: denied\n');
  });

  it('passes an Error, which error trackers require', () => {
    let logged: unknown;
    guardedLogger({
      ...silentLogger,
      error: (fields) => {
        logged = Reflect.get(fields, 'err');
      },
    }).error({ err: denied() }, 'failed');
    expect(logged).to.be.instanceOf(Error).and.include({ name: 'TypeError', message: 'denied' });
  });

  const paths = {
    'lines.12.address2': true,
    'files.0.sha256Sum': true,
    'users.ann.secret@example.com': false,
    'cards.4000000000001234.limit': false,
    'sessions.a1b2c3': false,
  };
  for (const [path, isShown] of Object.entries(paths)) {
    it(`${isShown ? 'writes' : 'omits'} the path ${path} of an issue`, () => {
      const details = { issues: [{ path }] };
      const error = RpcError.of('INPUT_INVALID', `the input does not match its schema: ${path}: bad`, { details });
      const place = isShown ? path : 'a path with data in its keys';
      for (const line of logsOf(error)) expect(line).to.include(`its schema (at ${place})`);
    });
  }

  it('omits the quoted keys on the path to a value that cannot be sent', () => {
    const error = RpcError.of('OUTPUT_INVALID', 'output.users["a\\"]secret"]["secret@b"].save is a function');
    for (const line of logsOf(error)) expect(line).to.include('output.users[…][…].save').and.not.include('secret');
    for (const line of logsOf(new TypeError('row["a"] is null'))) expect(line).not.to.include('…');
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
