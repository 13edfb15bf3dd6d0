import { expect } from 'chai';
import { AccessRules } from '../../../src/access/index.js';

describe('access: permissions for Flotilla’s own keys', () => {
  const STATE = 'read:flotilla/actors/cart/state/1';
  const CASES: readonly (readonly [role: 'client' | 'worker', granted: string, wanted: string, isAllowed: boolean])[] =
    [
      ['client', 'read:*', STATE, false],
      ['client', 'read*', STATE, false],
      ['client', 'read:flotilla*', STATE, false],
      ['client', 'read-range:a..z', STATE, false],
      ['client', 'read-range:flotilla/..', STATE, false],
      ['client', 'read-range:flotilla/..flotilla1', STATE, false],
      ['client', 'read:flotilla/schedules/*', STATE, false],
      ['client', 'write:*', 'write:flotilla/schedules/report/state', false],
      ['client', 'watch:*', 'watch:flotilla/*', false],
      ['client', 'read:*', 'read-range:flotilla/locks/..flotilla/schedules0', false],
      ['client', 'read:*', 'read:flotilla0', true],
      ['client', 'write:*', 'write:flotilla/locks/a/*', true],
      ['client', 'watch:*', 'watch:flotilla/elections/*', true],
      ['client', 'read:flotilla/*', STATE, true],
      ['client', 'read-range:flotilla/a..flotilla0', STATE, true],
      ['client', '*', STATE, true],
      ['client', 'read:* administer', STATE, true],
      ['client', 'administer', STATE, false],
      ['worker', 'read:*', STATE, true],
    ];
  for (const [role, granted, wanted, isAllowed] of CASES) {
    it(`${granted} of a ${role} ${isAllowed ? 'covers' : 'does not cover'} ${wanted}`, () => {
      const rules = new AccessRules([{ who: `${role}:*`, rights: granted.split(' ') }]);
      expect(rules.may({ role, id: 'a' }, wanted)).to.equal(isAllowed);
    });
  }
});
