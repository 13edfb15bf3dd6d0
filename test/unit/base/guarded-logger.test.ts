import { EventEmitter } from 'node:events';
import { expect } from 'chai';
import { pino } from 'pino';
import { guardedLogger } from '../../../src/base/index.js';

describe('a guarded logger', () => {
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
