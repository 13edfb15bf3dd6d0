import { expect } from 'chai';
import * as fc from 'fast-check';
import { LIMITS } from '../../../../src/base/index.js';
import type { KvCommand } from '../../../../src/metadata/index.js';
import { textOfKey } from '../../../../src/metadata/protocol/key-text.js';
import { contains, prefixRange } from '../../../../src/metadata/protocol/key-value.js';
import { prefixPermission, requiredPermissions } from '../../../../src/metadata/protocol/required-permissions.js';
import { del, put, range } from '../machine/kv-harness.js';

describe('metadata/protocol: required permissions of commands', () => {
  it('name the longest common prefix of a range', async () => {
    const key = fc.string({ unit: fc.constantFrom('a', 'b', 'c', '\xff'), maxLength: 6 });
    await fc.assert(
      fc.property(key, key, (from, to) => {
        let prefix = from;
        while (to > (prefixRange(prefix).to ?? to)) prefix = prefix.slice(0, -1);
        expect(prefixPermission('read', { from, to })).to.equal(`read:${textOfKey(prefix).replace(/\uFFFD+$/, '')}*`);
      }),
      { numRuns: 2_000 },
    );
  });

  it('name the keys that are read and written', () => {
    const cases: [KvCommand, string[]][] = [
      [put('a', ''), ['write:a']],
      [put('a', '', { returnPrevious: true }), ['write:a', 'read:a']],
      [range('shop/'), ['read:shop/*']],
      [range(''), ['read:*']],
      [del('a'), ['write:a']],
      [
        {
          type: 'txn',
          compare: [{ target: 'exists', key: 'c', operand: true }],
          thenOps: [put('t', '')],
          elseOps: [range('e/')],
        },
        ['read:c', 'write:t', 'read:e/*'],
      ],
      [{ type: 'grantLease', ttlMs: 1_000, nowMs: 0 }, ['write']],
      [{ type: 'compact', revision: 1 }, ['write:*']],
    ];
    for (const [command, rights] of cases) expect(requiredPermissions(command)).to.deep.equal(rights);
  });

  it('cover every key of a range', async () => {
    const key = fc.string({ unit: fc.constantFrom('a', 'b', '/', '\u00ff'), maxLength: 4 });
    await fc.assert(
      fc.property(key, fc.option(key, { nil: undefined }), key, (from, to, other) => {
        const right = prefixPermission('read', { from, to });
        if (!contains({ from, to }, other)) return;
        const name = right.slice('read:'.length);
        const isCovered = name.endsWith('*')
          ? textOfKey(other).startsWith(name.slice(0, -1))
          : textOfKey(other) === name;
        expect(isCovered, `${right} ${other}`).to.equal(true);
      }),
      { numRuns: 3_000 },
    );
    expect(prefixPermission('watch', prefixRange('shop/'))).to.equal('watch:shop/*');
  });

  it('look only at what a key can have', () => {
    const [most, long] = [LIMITS.kvKeyBytesMax, 'a'.repeat(1_000_000)];
    const kept = long.slice(0, most);
    expect(prefixPermission('read', { from: long, to: `${long}\0` })).to.equal(`read:${kept}*`);
    expect(prefixPermission('read', { from: long, to: 'b' })).to.equal('read:a*');
    expect(prefixPermission('read', { from: `${kept}a`, to: `${kept}b` })).to.equal(`read:${kept}*`);
    expect(requiredPermissions(put(long, ''))).to.deep.equal([`write:${kept}`]);
  });
});
