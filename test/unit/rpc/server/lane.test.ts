import { expect } from 'chai';
import { SendBuffer } from '../../../../src/base/index.js';
import { ServerLane, type ServerLaneOwner } from '../../../../src/rpc/server/lane.js';
import { beginFrame, endFrame, FRAME } from '../../../../src/rpc/wire/frame.js';
import type { Stream } from '../../../../src/transport/index.js';

describe('the replies to requests that arrive together', () => {
  it('are sent immediately, and together, when they are small', () => {
    expect(flushes({ requests: 256, replyBytes: 64 })).to.deep.equal([true]);
  });

  it('wait for the end of the event-loop iteration when they are large', () => {
    expect(flushes({ requests: 4, replyBytes: 10_000 })).to.deep.equal([false]);
  });
});

/** Returns for each flush of the lane whether it was to happen immediately. */
function flushes({ requests, replyBytes }: { requests: number; replyBytes: number }): boolean[] {
  const made: boolean[] = [];
  const flush = (now: boolean) => made.push(now);
  const stream = { out: new SendBuffer(), trafficClass: 'data', flush, isTurnOver: () => false };
  const onLaneFrame = (lane: ServerLane, _type: number, _flags: number, callId: number) => {
    lane.reply(callId, 0, Buffer.alloc(replyBytes), false, undefined, true);
    return true;
  };
  const owner = { heartbeats: { onSent: () => undefined }, onLaneFrame } as unknown as ServerLaneOwner;
  const frames = new SendBuffer();
  for (let id = 1; id <= requests; id++) endFrame(frames, beginFrame(frames, FRAME.REQUEST, 0, id));
  new ServerLane(stream as unknown as Stream, owner).onData(frames.bytes.subarray(frames.start, frames.end), false);
  return made;
}
