import { expect } from 'chai';
import { SHARDS, shardOfKey } from '../../../src/actors/definition/index.js';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { clientStream, defineService, unary } from '../../../src/rpc/index.js';
import { planFor } from '../../../src/shards/shares.js';

describe('the definition of an actor type', () => {
  const Type = defineActor('type', { get: unary<void, number>() });
  const valid = { state: () => 0, handlers: { get: () => 0 } };

  it('rejects what an actor cannot do', () => {
    expect(() => defineActor('a', { put: clientStream() as never })).to.throw(/a.put is a clientStream/);
    expect(() => defineActor('a', { put: unary({ concurrency: 2 }) })).to.throw(/one call at a time/);
    expect(() => defineActor('a', { put: unary() }, { resume: { put: () => 0 } })).to.throw(/not a server stream/);
  });

  it('rejects invalid options by name', () => {
    expect(() => implementActor(defineService('a', {}) as never, valid as never)).to.throw(/the result of defineActor/);
    expect(() => implementActor(Type, undefined as never)).to.throw(/need state/);
    expect(() => implementActor(Type, { ...valid, handlers: {} as never })).to.throw(/no handler for get/);
    expect(() => implementActor(Type, { ...valid, leaseMs: 5 })).to.throw(/leaseMs is 5; allowed: 500/);
    expect(() => implementActor(Type, { ...valid, lease: 5 } as never)).to.throw(/unknown option lease/);
    expect(() => implementActor(Type, { ...valid, store: {} as never })).to.throw(/load and save/);
  });
});

describe('shards', () => {
  it('are those of format 1, which all releases have to agree on', () => {
    expect(['a', 'lobby', 'user-17', 'é😀'].map(shardOfKey)).to.deep.equal([237, 155, 143, 100]);
  });

  it('get similar numbers of similar keys', () => {
    const counts = new Array<number>(SHARDS).fill(0);
    for (let index = 0; index < 100 * SHARDS; index += 1) counts[shardOfKey(`user-${index}`)]! += 1;
    expect(Math.min(...counts)).to.be.above(60);
    expect(Math.max(...counts)).to.be.below(140);
  });

  it('are divided so that claims do not collide and no share grows when a worker joins', () => {
    const free = new Array<undefined>(SHARDS).fill(undefined);
    let before: number[] = [];
    for (const count of [...Array.from({ length: 40 }, (_, index) => index + 1), 300]) {
      const members = Array.from({ length: count }, (_, index) => index + 1);
      const plans = members.map((member) => planFor(member, members, free));
      expect(plans.flatMap(({ claims }) => claims)).to.deep.equal([...free.keys()]);
      const shares = plans.map(({ share }) => share);
      expect(Math.max(...shares) - Math.min(...shares)).to.be.at.most(1);
      expect(before.every((share, index) => shares[index]! <= share)).to.equal(true);
      before = shares;
    }
  });
});
