import { expect } from 'chai';
import { type NativeConnection, SHUTDOWN_READ, SHUTDOWN_WRITE } from '../../../../../src/transport/quic/native.js';
import { StreamAborts } from '../../../../../src/transport/quic/streams/aborts.js';
import { Notices } from '../../../../../src/transport/quic/streams/notices.js';

/** The aborts of a connection on which stream 4 was stopped and reset, and whose peer has not answered. */
function aborted(methods: Partial<NativeConnection> = {}) {
  const shutdowns: number[] = [];
  const native = {
    isEstablished: () => true,
    dgramMaxWritableLen: () => 1_200,
    streamShutdown: (_id: number, direction: number) => void shutdowns.push(direction),
    ...methods,
  } as NativeConnection;
  const aborts = new StreamAborts(new Notices(), () => false);
  aborts.stop(native, 4, 1, true);
  aborts.reset(native, 4, 1, true);
  return { aborts, native, shutdowns };
}

describe('StreamAborts', () => {
  it('waits for a paused peer without limit, because QUIC frames would lose window', () => {
    const { aborts, native, shutdowns } = aborted();
    for (let repeat = 0; repeat < 1_000; repeat += 1) aborts.retransmit(native, 0);
    expect([aborts.isWaiting, shutdowns]).to.deep.equal([true, []]);
  });

  it('uses QUIC frames for a peer that runs and does not answer', () => {
    const { aborts, native, shutdowns } = aborted();
    for (let repeat = 0; repeat < 1_000; repeat += 1) aborts.retransmit(native, 100 * repeat);
    expect([aborts.isWaiting, shutdowns]).to.deep.equal([false, [SHUTDOWN_READ, SHUTDOWN_WRITE]]);
  });

  it('forgets the last byte of a stream that quiche has released', () => {
    let calls = 0;
    const { aborts, native } = aborted({
      streamCapacity: () => {
        calls += 1;
        throw new Error('InvalidStreamState(4)');
      },
      streamSend: () => {
        calls += 1;
        return 0;
      },
    });
    aborts.onStop(4, false);
    aborts.flush(native);
    aborts.flush(native);
    expect(calls).to.equal(1);
  });
});
