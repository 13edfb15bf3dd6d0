import { expect } from 'chai';
import * as fc from 'fast-check';
import { AccessRules, checkRule, covers, installedRules } from '../../../src/access/index.js';
import { type NodeId, nodeId, type RpcError } from '../../../src/base/index.js';

const id = fc.stringMatching(/^[ab][ab-]{0,3}$/).map(nodeId);
const who = fc
  .tuple(fc.constantFrom('client', 'worker'), id, fc.constantFrom('', '*'))
  .map(([r, i, end]) => `${r}:${i}${end}`);
const right = fc.tuple(
  fc.constantFrom('read:', 'write:', ''),
  fc.stringMatching(/^[ab/]{1,3}$/),
  fc.constantFrom('', '*'),
);
const rule = fc.record({
  who,
  rights: fc.array(
    right.map((parts) => parts.join('')),
    { maxLength: 3 },
  ),
});
const holder = fc.record({ role: fc.constantFrom('client' as const, 'worker' as const), id });

describe('access: rules', () => {
  it('cover locks and elections by their names, and by their encoded keys', () => {
    const names = ['jobs', 'jobs/1', 'jobs/1/a', 'jobs/10', 'jobs2', 'jobs%2F1', 'tea:é 1'];
    const covered = {
      'jobs/*': ['jobs', 'jobs/1', 'jobs/1/a', 'jobs/10'],
      'jobs/1/*': ['jobs/1', 'jobs/1/a'],
      'jobs%2F1/*': ['jobs/1'],
      'tea:é*': ['tea:é 1'],
      '\ud800*': [],
    };
    for (const head of ['write:flotilla/locks/', 'watch:flotilla/elections/']) {
      for (const [pattern, expected] of Object.entries(covered)) {
        const rules = new AccessRules([{ who: 'worker:*', rights: [head + pattern, 'write:jobs/*'] }]);
        const may = (permission: string) => rules.may({ role: 'worker', id: 'w' }, permission);
        expect(names.filter((name) => may(`${head}${encodeURIComponent(name)}/*`))).to.deep.equal(expected);
        expect(may('write:jobs%2F1')).to.equal(false);
      }
    }
  });

  it('reject a likely typo, and suggest the correction', () => {
    const meant = {
      'Read:a': '"read:a"',
      ' read:a ': '"read:a"',
      'read: shop/*': '"read:shop/*"',
      'write=a': '"write:a"',
      'read:': '"read:*"',
      Administer: '"administer"',
      'read:a,write:a': '"read:a" "write:a"',
      'read:* write:*': '"read:*" "write:*"',
      'read:a/*,b/*': '"read:a/*" "read:b/*"',
      'call:a.b, c.d': '"call:a.b" "call:c.d"',
      'read:a/*,': '"read:a/*"?',
      'call:a.b,': '"call:a.b"?',
      'call:prices': '"call:prices.*"',
      'administer,read:*': '"administer" "read:*"',
    };
    for (const [right, advice] of Object.entries(meant)) {
      expect(() => checkRule({ who: 'client:a', rights: [right] }), right).to.throw(`did you mean ${advice}`);
    }
    for (const who of ['client:O=shop ', 'client:O= shop', 'client:O=a,client:b']) {
      expect(() => checkRule({ who, rights: [] }), who).to.throw('names no certificates');
    }
    checkRule({
      who: 'client:O=Acme, Inc.',
      rights: ['*', 'read:a b,c', 'call:*', 'call:pri*', 'Invoices.approve', 'reader'],
    });
  });

  it('give the same result in any order, as long as each names a different subject', async () => {
    const rules = fc.uniqueArray(rule, { selector: (each) => each.who, maxLength: 6 });
    await fc.assert(
      fc.property(rules, holder, right, (all, one, parts) => {
        const wanted = parts.join('');
        expect(new AccessRules([...all].reverse()).may(one, wanted)).to.equal(new AccessRules(all).may(one, wanted));
      }),
    );
  });

  it('apply one at a time: the exact id match, or else the longest matching prefix', async () => {
    await fc.assert(
      fc.property(fc.array(rule, { maxLength: 6 }), holder, (all, one) => {
        const name = `${one.role}:${one.id}`;
        const found = new AccessRules(all).ruleFor(one);
        const fitting = all.filter((each) =>
          each.who.endsWith('*') ? name.startsWith(each.who.slice(0, -1)) : each.who === name,
        );
        const best =
          fitting.find((each) => each.who === name) ?? fitting.sort((a, b) => b.who.length - a.who.length)[0];
        expect(found?.who).to.equal(best?.who);
      }),
    );
  });

  it('for an organization apply to its certificates, unless a rule names the id', () => {
    const names = ['client:*', 'client:O=shop', 'client:O=ops', 'client:web', 'client:web-*'];
    const rules = new AccessRules(names.map((name) => ({ who: name, rights: [] })));
    const found = (name: string, ...organizations: string[]): string | undefined =>
      rules.ruleFor({ role: 'client', id: name, organizations })?.who;
    expect(found('anna', 'shop')).to.equal('client:O=shop');
    expect(found('anna', 'other', 'ops', 'shop')).to.equal('client:O=ops');
    expect(found('anna', 'other')).to.equal('client:*');
    expect(found('web-1', 'shop')).to.equal('client:O=shop');
    expect(found('web', 'shop')).to.equal('client:web');
    expect(rules.ruleFor({ role: 'worker', id: 'anna', organizations: ['shop'] })).to.equal(undefined);
  });

  it('grant no permission on a prefix unless all its keys are covered', async () => {
    await fc.assert(
      fc.property(right, fc.stringMatching(/^[ab/]{0,3}$/), fc.stringMatching(/^[ab/]{0,3}$/), (parts, start, rest) => {
        const granted = parts.join('');
        if (covers(granted, `read:${start}*`)) expect(covers(granted, `read:${start}${rest}`)).to.equal(true);
      }),
      { numRuns: 1_000 },
    );
  });

  it('of a new cluster let clients use it, workers only serve, and the operator administer it', () => {
    const rules = new AccessRules(installedRules());
    const may = (role: 'client' | 'worker' | 'director', name: string, ...rights: string[]): boolean[] =>
      rights.map((each) => rules.may({ role, id: name as NodeId }, each));
    expect(may('client', 'web', 'read:*', 'write:a', 'watch:*', 'call:text.count', 'administer')).to.deep.equal([
      ...[true, true, true, true],
      false,
    ]);
    expect(may('worker', 'w1', 'read:a', 'write:a', 'write', 'call:text.count', 'administer')).to.not.include(true);
    expect(may('client', 'operator', 'read:*', 'administer', 'my own')).to.not.include(false);
    expect(may('director', 'd1', 'administer')).to.deep.equal([true]);
  });

  it('are rejected when they name no subject, a director, or an empty permission', () => {
    const reason = (name: string, ...rights: string[]): string | undefined => {
      try {
        checkRule({ who: name, rights });
        return undefined;
      } catch (error) {
        return (error as RpcError).reason;
      }
    };
    for (const good of ['client:web', 'client:web-*', 'worker:*', 'client:O=Shop & Co. KG'])
      expect(reason(good, 'read:*'), good).to.equal(undefined);
    for (const bad of ['web', 'client:', '*', 'director:d1', 'client:*x', 'client:a b', 'client:O=', 'client:O=a*']) {
      expect(reason(bad), bad).to.equal('INPUT_INVALID');
    }
    expect(reason('client:web', '')).to.equal('INPUT_INVALID');
    expect(reason('client:web', 'read', 'a'), 'a right without its target').to.equal('INPUT_INVALID');
  });
});
