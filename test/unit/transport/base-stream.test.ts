import { expect } from 'chai';
import { BaseStream } from '../../../src/transport/base-stream.js';
import { SILENT_STREAM_HANDLER } from '../../../src/transport/index.js';

describe('transport: the stream state machine', () => {
  class RecordedStream extends BaseStream {
    readonly events: string[] = [];

    constructor() {
      super(0, true, 'data', SILENT_STREAM_HANDLER, { keep: () => true });
    }

    isTurnOver(): boolean {
      return false;
    }

    protected onFlush(addedBytes: number): void {
      this.events.push(`flush ${addedBytes}`);
    }

    protected onUnsentDiscarded(bytes: number): void {
      this.events.push(`discard ${bytes}`);
    }

    protected onResume(): void {}

    protected sendAbort(type: string, code: number): void {
      this.events.push(`${type} ${code}`);
    }
  }

  it('reports each flushed byte once, and discards those that are not sent yet', () => {
    const stream = new RecordedStream();
    for (const bytes of [10, 5]) {
      stream.out.append(Buffer.alloc(bytes));
      stream.flush();
    }
    stream.consume(4);
    stream.reset(7);
    stream.reset(8);
    stream.end();
    expect(stream.events).to.deep.equal(['flush 10', 'flush 5', 'discard 11', 'reset 7']);
  });

  it('redelivers nothing after a stop, whether the data is put back before or after it', () => {
    const [before, after] = [new RecordedStream(), new RecordedStream()];
    before.remoteDone = true; // The FIN is being delivered.
    before.putBack(Buffer.alloc(1), true);
    before.stop(7);
    after.stop(7);
    after.putBack(Buffer.alloc(1), false);
    for (const stream of [before, after]) expect(stream).to.include({ held: undefined, remoteDone: true });
  });

  it('redelivers nothing after its connection has ended, not even a FIN', () => {
    const stream = new RecordedStream();
    stream.abandon();
    stream.putBack(Buffer.alloc(1), true);
    expect(stream).to.include({ held: undefined, remoteDone: true });
  });
});
