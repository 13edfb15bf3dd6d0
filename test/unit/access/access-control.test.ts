import { expect } from 'chai';
import { AccessControl } from '../../../src/access/index.js';
import { testIdentity } from '../../../src/testing/index.js';

const [ANN, BOB] = [testIdentity('client', 'ann'), testIdentity('client', 'bob')];

describe("access: a node's view of the rules", () => {
  it('grants only directors anything until it has rules', () => {
    const control = new AccessControl();
    const answers = () => [control.may(ANN, 'call:a.b'), control.may(BOB, 'call:a.b')];
    expect(control.may(testIdentity('director', 'd1'), 'administer')).to.equal(true);
    expect(control.may(testIdentity('worker', 'w1'), 'administer')).to.equal(undefined);
    expect(answers()).to.eql([undefined, undefined]);
    control.replace({ rules: [{ who: 'client:ann', rights: ['call:*'] }], denied: [] });
    expect(answers()).to.eql([true, false]);
  });

  it('denies all reported certificates at its endpoints, until the next list replaces them', () => {
    const control = new AccessControl();
    const lists: string[] = [];
    const denied = () => ['a', 'b', 'c'].filter((fingerprint) => control.isDenied(fingerprint));
    control.replace({ rules: [], denied: ['a'] });
    control.denyAt([{ denyCertificates: (fingerprints) => void lists.push(fingerprints.join('')) }]);
    expect([['b'], ['c'], ['a', 'c']].map((reported) => control.denyAlso(reported))).to.eql([true, true, false]);
    expect(denied()).to.eql(['a', 'b', 'c']);
    control.replace({ rules: [], denied: ['b'] });
    expect(denied()).to.eql(['b']);
    expect(lists).to.eql(['a', 'ab', 'abc', 'b']);
  });

  it('stays expired until each owner has withdrawn its reason', () => {
    const control = new AccessControl();
    const [first, second] = [{}, {}];
    control.setExpired(first, 'first');
    control.setExpired(second, 'second');
    control.setExpired(first, undefined);
    expect(control.expired).to.equal('second');
    control.setExpired(second, undefined);
    expect(control.expired).to.equal(undefined);
  });
});
