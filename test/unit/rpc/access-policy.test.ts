import { expect } from 'chai';
import { CallingPeer } from '../../../src/rpc/access-policy.js';
import { testIdentity } from '../../../src/testing/index.js';

describe('rpc/server: the permissions of a caller', () => {
  it('are looked up once for each short permission, and again after the rules change', () => {
    const asked: string[] = [];
    const policy = { version: 1, may: (_peer: unknown, right: string) => asked.push(right) > 0 };
    const peer = new CallingPeer(testIdentity('client', 'c1'), policy);
    for (let i = 0; i < 3; i += 1) expect(peer.may('call:text.count')).to.equal(true);
    expect(asked).to.have.length(1);
    policy.version = 2;
    peer.may('call:text.count');
    expect(asked).to.have.length(2);
  });

  it('are all denied while the rules are unknown', () => {
    const peer = new CallingPeer(testIdentity('client', 'c1'), { version: 0, may: () => undefined });
    expect(peer.may('administer')).to.equal(false);
    expect(() => peer.demand('administer')).to.throw('client c1 has no right "administer"');
  });

  it('are not cached for long ones, with which a peer could exhaust memory', () => {
    let asked = 0;
    const may = (): boolean => {
      asked += 1;
      return true;
    };
    const peer = new CallingPeer(testIdentity('client', 'c1'), { version: 1, may });
    const right = `read:${'x'.repeat(4_000)}`;
    for (let i = 0; i < 3; i += 1) peer.may(right);
    expect(asked).to.equal(3);
  });
});
