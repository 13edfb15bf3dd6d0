import { expect } from 'chai';
import { LIMITS } from '../../../../src/base/index.js';
import type { KvCommand } from '../../../../src/metadata/index.js';
import type { KvState } from '../../../../src/metadata/machine/state.js';
import type { KvRequest } from '../../../../src/metadata/protocol/command.js';
import { get, KvHarness, put } from './kv-harness.js';

/** A reply of about half a MiB. */
const READ: KvCommand = { type: 'txn', compare: [], thenOps: [get('large')], elseOps: [] };

function first(command: KvCommand, id: number): KvRequest {
  return { command, origin: 'user', session: { id, sequence: 1, acknowledged: 0 } };
}

/** Bytes of the stored replies, counted one by one. */
function heldBytes({ machine }: KvHarness): number {
  const { sessions } = (machine as unknown as { readonly state: KvState }).state;
  let bytes = 0;
  for (const { replies } of sessions.sessions()) {
    for (const sequence of replies.sequences()) {
      const reply = replies.get(sequence);
      if (typeof reply === 'object') bytes += reply.length;
    }
  }
  return bytes;
}

describe('metadata/machine: the replies of all sessions', () => {
  it('take a limited amount of memory, however many sessions there are, and no command is executed twice', async () => {
    const kv = new KvHarness();
    kv.apply(put('large', 'x'.repeat(512 * 1024)));
    const sessions = Array.from({ length: 300 }, () => kv.grant(60_000, 0));
    for (const id of sessions) kv.answer('txn', first(READ, id));
    expect(heldBytes(kv)).to.be.within(LIMITS.kvSessionsBytesMax / 2, LIMITS.kvSessionsBytesMax);
    // The first reply is stored. For the last command, only the fact that it was executed is kept. Small replies are
    // always stored.
    kv.answer('txn', first(READ, sessions[0] as number));
    expect(kv.refusal(first(READ, sessions.at(-1) as number))).to.equal('KV_REPLY_FORGOTTEN');
    const writer = kv.grant(60_000, 0);
    kv.answer('put', first(put('a', '1'), writer));
    const { revision } = kv.machine;
    kv.answer('put', first(put('a', '1'), writer));
    expect(kv.machine.revision).to.equal(revision);

    // A member that started from a snapshot has the same replies, and behaves like the others.
    const other = new KvHarness();
    await other.machine.restore(kv.machine.snapshot());
    const late = kv.grant(60_000, 0);
    expect(other.grant(60_000, 0)).to.equal(late);
    for (const each of [kv, other]) {
      each.apply({ type: 'revokeLease', lease: sessions[0] as number });
      each.answer('txn', first(READ, late));
      each.answer('txn', first(READ, late));
    }
    expect(other.machine.stateHash()).to.equal(kv.machine.stateHash());
  });
});
