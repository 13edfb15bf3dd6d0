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
});
