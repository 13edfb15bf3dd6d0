import { expect } from 'chai';
import { LOG_LEVELS, standardLogger } from '../../../src/system/index.js';

describe('the standard logger', () => {
  function logger(level?: (typeof LOG_LEVELS)[number]) {
    const written: string[] = [];
    const options = { level, who: () => 'worker w1', write: (text: string) => void written.push(text) };
    return { log: standardLogger(options), written };
  }

  it('writes one readable line with the node, the message and the fields', () => {
    const { log, written } = logger('warn');
    log.warn({ attempt: 2, left: undefined, to: { id: 'd1' } }, 'lease lost');
    expect(written).to.have.length(1);
    expect(written[0]).to.match(
      /^\d\d:\d\d:\d\d\.\d{3} warn {2}flotilla worker w1: lease lost \(attempt=2, to=\{ id: 'd1' \}\)\n$/,
    );
  });

  it('writes the stack of an error below the line, with its cause', () => {
    const { log, written } = logger('warn');
    log.error({ method: 'shop.buy', err: new TypeError('no row', { cause: new Error('closed') }) }, 'handler failed');
    const [line, error, frame] = (written[0] ?? '').split('\n');
    expect(line).to.match(/error flotilla worker w1: handler failed \(method=shop\.buy\)$/);
    expect(error).to.equal('  TypeError: no row');
    expect(frame).to.match(/^ +at .*standard-logger\.test/);
    expect(written[0]).to.include('[cause]: Error: closed');
  });

  it('lets no untrusted text forge an entry or control the terminal', () => {
    const { log, written } = logger('warn');
    const odd = 'x\n12:00:00.000 error flotilla: forged\r\u001b[2J\u202e';
    log.warn({ method: odd, tags: { [odd]: odd }, err: new Error(odd, { cause: odd }) }, odd);
    const lines = written.join('').trimEnd().split('\n');
    expect(lines.filter((line) => !line.startsWith('  '))).to.have.length(1);
    expect(lines.join('')).to.not.match(/[\p{Cc}\p{Bidi_Control}]/u);
    expect(lines[0]).to.include(String.raw`method=x\n12:00:00.000 error flotilla: forged\r\u001b[2J\u202e`);
  });

  it('reads FLOTILLA_LOG in any letter case, and reports an invalid level', () => {
    const before = process.env.FLOTILLA_LOG;
    const linesWith = (value: string): string[] => {
      process.env.FLOTILLA_LOG = value;
      const lines: string[] = [];
      standardLogger({ write: (text) => lines.push(text) }).debug({}, 'detail');
      return lines;
    };
    try {
      expect(linesWith(' DEBUG').join()).to.include('detail');
      expect(linesWith('')).to.deep.equal([]);
      expect(linesWith('verbose').join()).to.include('FLOTILLA_LOG is "verbose"; allowed: debug, info');
    } finally {
      if (before === undefined) delete process.env.FLOTILLA_LOG;
      else process.env.FLOTILLA_LOG = before;
    }
  });

  it('leaves out what is below its level', () => {
    for (const [index, level] of LOG_LEVELS.entries()) {
      const { log, written } = logger(level);
      for (const name of ['debug', 'info', 'warn', 'error'] as const) log[name]({}, name);
      expect(written.length).to.equal(LOG_LEVELS.length - 1 - index);
    }
  });

  it('keeps the lines of other callers and other messages during a flood', () => {
    const { log, written } = logger('warn');
    for (let line = 0; line < 1_000; line += 1) {
      log.error({ caller: 'client:noisy' }, 'handler failed');
      log.warn({ line }, 'rejected');
    }
    log.error({ caller: 'client:other' }, 'handler failed');
    log.warn({}, 'lease lost');
    expect(written.slice(-2).join('')).to.include('client:other').and.include('lease lost');
    expect(written.length).to.be.at.most(200);
  });

  it('drops all but 100 entries per second', () => {
    const { log, written } = logger('warn');
    for (let i = 0; i < 1_000; i += 1) log.warn({}, 'again');
    expect(written).to.have.length(100);
  });
});
