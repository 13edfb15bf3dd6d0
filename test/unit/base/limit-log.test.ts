import { expect } from 'chai';
import { LimitLog, silentLogger } from '../../../src/base/index.js';

describe('LimitLog', () => {
  it('logs each message once in 10 s, with the number of rejections', () => {
    let nowMs = 0;
    const lines: string[] = [];
    const warn = ({ count }: { count?: number }, message: string) => void lines.push(`${message} ${count}`);
    const log = new LimitLog({ nowMs: () => nowMs }, { ...silentLogger, warn });
    for (; nowMs < 15_000; nowMs += 100) log.warn('refused', undefined, 'a limit');
    log.warn('closed', undefined, 'a limit');
    expect(lines).to.deep.equal(['refused 1', 'refused 100', 'closed 1']);
  });
});
