import { expect } from 'chai';
import { BLOCK_BYTES, Outbox } from '../../../../src/transport/thread/outbox.js';

const PACKET = Buffer.alloc(16_384, 1);

describe('transport: the outbox of the thread', () => {
  it('joins what follows each other on a stream, and keeps the order of streams and other events', () => {
    const outbox = new Outbox();
    outbox.addData(1, 0, Buffer.from('a'), false);
    outbox.addData(1, 0, Buffer.from('b'), false);
    outbox.addData(3, 0, Buffer.from('c'), false);
    outbox.addData(3, 4, Buffer.from('d'), false);
    expect(outbox.isUrgent).to.equal(false);
    outbox.addData(3, 4, Buffer.alloc(0), true);
    expect(outbox.isUrgent).to.equal(true);
    const { events, received } = outbox.take();
    expect(Buffer.from(received!).toString()).to.equal('abcd');
    expect(events).to.deep.equal([
      { type: 'data', connection: 1, stream: 0, start: 0, end: 2, fin: false },
      { type: 'data', connection: 3, stream: 0, start: 2, end: 3, fin: false },
      { type: 'data', connection: 3, stream: 4, start: 3, end: 4, fin: true },
    ]);
  });

  it('gives a full block away in pieces of 64 KiB, and uses it again only when it has come back', () => {
    const outbox = new Outbox();
    const fill = () => {
      while (outbox.hasRoom(PACKET.length)) outbox.addData(1, 0, PACKET, false);
      return outbox.take();
    };
    const first = fill();
    expect(first.events).to.have.length(BLOCK_BYTES / 65_536);
    expect(fill().received === first.received).to.equal(false);
    outbox.reuse(first.received!);
    expect(fill().received === first.received).to.equal(true);
  });
});
