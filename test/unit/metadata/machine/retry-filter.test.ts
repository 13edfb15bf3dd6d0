import { expect } from 'chai';
import { decodeByteList, encodeByteList } from '../../../../src/base/index.js';
import { encodeRequest, type KvCommand } from '../../../../src/metadata/index.js';
import { SessionRetryFilter } from '../../../../src/metadata/machine/retry-filter.js';
import { del, put } from './kv-harness.js';

const write = (sequence: number, command: KvCommand = put('key', 'value'), id = 1): Uint8Array =>
  encodeRequest({ command, origin: 'user', session: { id, sequence, acknowledged: 0 } });
const APPLIED = 9;

describe('metadata/machine: the retry filter', () => {
  const sessionless = encodeRequest({ command: put('key', 'value'), origin: 'user', session: undefined });
  const invalid = write(1, put('', 'value'));
  const cases: [name: string, log: Uint8Array[][], next: Uint8Array[], replaced: number[]][] = [
    ['replaces a put that is in the log', [[write(1)]], [write(1)], [0]],
    ['replaces any other write', [[write(1, del('key'))]], [write(1, del('key'))], [0]],
    ['replaces a write that is applied', [], [write(APPLIED)], [0]],
    ['replaces the second copy in one entry', [], [write(1), write(2), write(1)], [2]],
    ['replaces the puts of other lists', [[write(1), write(2)], [write(3)]], [write(2), write(3), write(4)], [0, 1]],
    ['replaces a write far back in the log', [[write(1)], [write(2)], [write(3)], [write(4)]], [write(1)], [0]],
    ['keeps an earlier write that was overtaken', [[write(2)]], [write(1)], []],
    ['keeps the write of another session', [[write(1)]], [write(1, undefined, 2)], []],
    ['keeps writes without a session', [[sessionless]], [sessionless], []],
    ['keeps an invalid write, so that it gets its error', [[invalid]], [invalid], []],
    ['keeps a write whose stamp a malformed request has', [[write(1).subarray(0, -1)]], [write(1)], []],
  ];
  for (const [name, log, next, replaced] of cases) {
    it(name, () => {
      const filter = newFilter();
      for (const [at, entry] of log.entries()) {
        replacedIn(filter, entry);
        filter.appended(at + 1);
      }
      expect(replacedIn(filter, next)).to.deep.equal(replaced);
    });
  }

  it('keeps a write whose first copy was not appended', () => {
    const filter = newFilter();
    replacedIn(filter, [write(1)]);
    replacedIn(filter, [write(2)]);
    filter.appended(1);
    expect(replacedIn(filter, [write(1)])).to.deep.equal([]);
  });

  it('leaves applied entries to the state machine, whose session may have ended', () => {
    const filter = newFilter();
    replacedIn(filter, [write(1)]);
    filter.appended(1);
    expect(replacedIn(filter, [write(1)], 2)).to.deep.equal([]);
  });

  it('forgets applied entries', () => {
    const filter = newFilter();
    for (let index = 1; index <= 4; index += 1) {
      replacedIn(filter, [write(index)], index);
      filter.appended(index);
    }
    expect(replacedIn(filter, [write(1), write(4)], 1)).to.deep.equal([1]);
  });
});

function newFilter(): SessionRetryFilter {
  return new SessionRetryFilter({ level: 1 }, ({ sequence }) => sequence === APPLIED);
}

/** The positions of the commands that the filter replaces. */
function replacedIn(filter: SessionRetryFilter, commands: Uint8Array[], pendingIndex = 1): number[] {
  const result = decodeByteList(filter.shorten(encodeByteList(commands), pendingIndex))!;
  expect(result).to.have.length(commands.length);
  return commands.flatMap((command, at) => (Buffer.compare(command, result[at]!) === 0 ? [] : [at]));
}
