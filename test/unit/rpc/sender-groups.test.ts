import { expect } from 'chai';
import { Mailboxes } from '../../../src/actors/mailboxes.js';
import { type CallGroup, CallGroups } from '../../../src/rpc/overload/call-groups.js';
import { DeferredCall } from '../../../src/rpc/server/deferred-call.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { Pool } from '../../../src/worker/threads/pool.js';

const FIRST = { method: 'a.one', fingerprint: 'ann', fairnessKey: 'key' };

/** Each opens a queue, and returns a function that adds a call to it and returns the call's group. */
const QUEUES: Record<string, () => (call: typeof FIRST) => CallGroup> = {
  'a pool': () => {
    const host = { clock: new SimulatedClock(), causes: { onChange: () => undefined } };
    const pool = new Pool({ threads: 1 } as never, host as never);
    return ({ method, fingerprint, fairnessKey }) => {
      const call = { method, context: { peer: { id: 'same', fingerprint }, fairnessKey }, group: undefined };
      pool.submit(call as never);
      return call.group!;
    };
  },
  "an actor's mailbox": () => {
    const mailboxes = new Mailboxes(10, new SimulatedClock());
    const actor = { title: 'actor', activity: 'its handler', turnId: '', loading: undefined };
    return ({ method, fingerprint, fairnessKey }) => {
      const context = { method, peer: { id: 'same', fingerprint }, fairnessKey };
      mailboxes.add(actor, { method: {}, context } as never);
      return Reflect.get(mailboxes.callsOf(actor).at(-1)!, 'group');
    };
  },
  "a server's backlog": () => {
    const served = { definition: {}, backlog: { groups: new CallGroups() } };
    return ({ method, fingerprint, fairnessKey }) => {
      const connection = { id: 1, peer: { id: 'same', fingerprint }, server: { limits: {} } };
      const call = { method, fairnessKey, served, headers: {} };
      return new DeferredCall(connection as never, call as never, 0, {} as never).group;
    };
  },
};

describe("the calls that are shed for each other's missed deadlines", () => {
  for (const [name, open] of Object.entries(QUEUES)) {
    it(`have the same method, certificate and fairness key in ${name}`, () => {
      const groupOf = open();
      const first = groupOf(FIRST);
      expect(groupOf(FIRST) === first).to.equal(true);
      for (const field of Object.keys(FIRST)) {
        expect(groupOf({ ...FIRST, [field]: 'other' }) === first, field).to.equal(false);
      }
    });
  }
});
