import { type Implementation, RpcError } from 'flotilla-rpc';
import { implementActor } from 'flotilla-rpc/actors';
import { userOf } from 'flotilla-rpc/http';
import { schedule } from 'flotilla-rpc/schedule';
import { type Message, ROOMS, Room } from './room.js';

export function rooms(worker: string): Implementation {
  return implementActor(Room, {
    leaseMs: 2_000,
    state: () => ({ seq: 0, messages: [] as Message[] }),
    handlers: {
      async post(room, { id, text }, context) {
        if (!ROOMS.includes(room.key)) throw new RpcError('NOT_FOUND', 'there is no such room');
        const known = room.state.messages.find((message) => message.id === id);
        if (known !== undefined) return known.seq;
        const seq = room.state.seq + 1;
        const message = { seq, id, text, user: userOf(context) ?? 'system', at: new Date(), worker };
        // The state must fit into 1 MiB, so a room keeps its last 500 messages.
        await room.save({ seq, messages: [...room.state.messages.slice(-499), message] });
        return seq;
      },
      async *follow(room, after) {
        let sent = after;
        for await (const { seq, messages } of room.changes()) {
          yield* messages.filter((message) => message.seq > sent);
          sent = Math.max(sent, seq);
        }
      },
      async prune(room, before) {
        const messages = room.state.messages.filter(({ at }) => at >= before);
        if (messages.length < room.state.messages.length) await room.save({ ...room.state, messages });
      },
    },
  });
}

export const cleanup = schedule('cleanup', { every: '10s' }, async ({ client, scheduledAt, signal }) => {
  const before = new Date(scheduledAt.getTime() - 3_600_000);
  for (const key of ROOMS) await Room.at(client, key).prune(before, { signal });
  console.log(`cleanup: deleted the messages before ${before.toISOString()}`);
});
