import { expect } from 'chai';
import { MessageQueue, UnreadStreams } from '../../../src/rpc/messages/queue.js';
import { systemClock } from '../../../src/system/index.js';
import type { Stream } from '../../../src/transport/index.js';

describe('streams whose senders are paused', () => {
  it('share 256 MiB per connection, beyond which the oldest is cancelled', async () => {
    const unread = new UnreadStreams(systemClock, 1, () => undefined);
    const cancelled: number[] = [];
    const add = (index: number): MessageQueue => {
      const queue = new MessageQueue({} as Stream, () => cancelled.push(index), unread);
      queue.setSenderPaused = () => true;
      queue.push(index, 4 * 2 ** 20);
      return queue;
    };
    const [oldest, second] = Array.from({ length: 65 }, (_, index) => add(index));
    expect(await oldest!.next().catch((error) => error)).to.include({ reason: 'OVERLOADED' });
    expect(await second!.next()).to.include({ value: 1 });
    add(65);
    expect(cancelled).to.deep.equal([0]);
  });
});
