import { expect } from 'chai';
import { covers } from '../../../src/access/index.js';

describe('access: a permission', () => {
  for (const [granted, implied, others] of [
    ['administer-reports', ['administer-reports'], ['administer', 'administer-reports2', 'administer-reports:a']],
    ['read:a', ['read:a', 'read'], ['read:', 'read:ab', 'read:a*', 'rea', 'write', 'write:a']],
    ['read:a:b', ['read:a:b', 'read'], ['read:a']],
    ['read:a/*', ['read:a/', 'read:a/b', 'read:a/b*', 'read'], ['read:a', 'read:ab', 'read:*', 'write:a/b', '*']],
    ['read:*/a', ['read:*/a'], ['read:b/a', 'read:*/b']],
    ['call:a.b', ['call:a.b'], ['call:a.bc', 'call:a.B']],
  ] as const) {
    it(`${granted} implies no permission that only resembles it`, () => {
      expect([...implied, ...others].filter((wanted) => covers(granted, wanted))).to.eql(implied);
    });
  }
});
