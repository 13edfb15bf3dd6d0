import { expect } from 'chai';
import { Mailboxes } from '../../../src/actors/mailboxes.js';
import { LIMITS } from '../../../src/base/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('the mailboxes of a worker', () => {
  it('reject calls of the largest one when their budget is used up', () => {
    const mailboxes = new Mailboxes(1_000, new SimulatedClock());
    const errors: string[] = [];
    const fill = (title: string, count: number) => {
      const actor = { title, activity: 'its handler', turnId: '', loading: undefined };
      const context = {
        [Symbol.for('flotilla-rpc.call')]: {
          messageBytes: LIMITS.actorMailboxesBytesMax / 8,
          revocation: () => undefined,
        },
        signal: {},
        remainingMs: () => undefined,
        peer: { fingerprint: 'a' },
      };
      const answer = { reject: ({ message }: Error) => errors.push(message) };
      for (let call = 0; call < count; call += 1) mailboxes.add(actor, { method: {}, context, answer } as never);
      return actor;
    };
    const actors = [fill('hot', 20), fill('warm', 3)];
    expect(actors.map((actor) => mailboxes.callsOf(actor).length)).to.deep.equal([6, 3]);
    expect(errors).to.have.length(14);
    for (const error of errors) expect(error).to.include('the largest is that of hot');
  });
});
