import { expect } from 'chai';
import { Prng, SendBuffer } from '../../../../src/base/index.js';
import { DelayProbes } from '../../../../src/rpc/messages/delay-probes.js';
import { FRAME_HEADER_BYTES } from '../../../../src/rpc/wire/frame.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import type { SendGate, Stream } from '../../../../src/transport/connection.js';

/** A stream of 1 MB on a transport that accepts whatever the gate admits. */
function transfer() {
  const clock = new SimulatedClock();
  const probes = new DelayProbes(clock);
  const lane = { out: new SendBuffer(), written() {} };
  const out = { length: 1_000_000 };
  let gate: SendGate;
  const flush = () => {
    while (out.length > 0) {
      const bytes = gate.admit(stream, out.length);
      if (bytes === 0) return;
      expect(bytes).to.be.within(1, out.length);
      out.length -= bytes;
      gate.onSent(bytes);
    }
  };
  const stream = {
    trafficClass: 'bulk',
    out,
    flush,
    setGate: (given: SendGate) => (gate = given),
  } as unknown as Stream;
  probes.govern(stream);
  flush();
  return { clock, probes, lane, out, stream };
}

describe('delay probes', () => {
  it('are not sent to a peer without the feature, whose transfers are not limited', async () => {
    const { clock, probes, lane, out } = transfer();
    expect(out.length).to.be.above(900_000);
    probes.onHello(['heartbeat'], lane);
    probes.onPing();
    await clock.advance(1_000);
    expect([out.length, lane.out.length, clock.timersPending]).to.deep.equal([0, 0, 0]);
  });

  it('become rare when the peer does not answer, and end with the connection', async () => {
    const { clock, probes, lane } = transfer();
    probes.onHello(['delay'], lane);
    await clock.advance(3_600_000);
    expect(lane.out.length / FRAME_HEADER_BYTES).to.be.within(10, 150);
    probes.close();
    expect(clock.timersPending).to.equal(0);
  });

  it('end when the waiting stream is aborted', async () => {
    const { clock, probes, lane, out } = transfer();
    probes.onHello(['delay'], lane);
    out.length = 0;
    await clock.advance(100);
    expect(clock.timersPending).to.equal(0);
  });

  it('are answered with the time and the bytes that were read', async () => {
    const { clock, probes, lane, out, stream } = transfer();
    out.length = 0;
    probes.onHello(['delay'], lane);
    await clock.advance(16);
    lane.out.clear();
    probes.onData(stream, 0x1234);
    probes.onPing();
    expect(Buffer.from(lane.out.view(100)).toString('hex')).to.equal('00000012060000000000000000003e80000000001234');
  });

  it('reject a truncated answer, and survive invented ones', async () => {
    const { clock, probes, lane, out } = transfer();
    const random = new Prng('answers');
    probes.onHello(['delay'], lane);
    expect(probes.onPong(Buffer.alloc(11), 0, 11)).to.equal(false);
    for (let count = 0; count < 2_000; count += 1) {
      probes.onPong(Buffer.from(random.bytes(12)), 0, 12);
      await clock.advance(3 * random.float());
    }
    expect([out.length, clock.timersPending]).to.deep.equal([0, 0]);
  });
});
