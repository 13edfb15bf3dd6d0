import { expect } from 'chai';
import { type NodeId, nodeId, Prng, STALL_MS } from '../../../../src/base/index.js';
import { NodeLiveness } from '../../../../src/raft/network/node-liveness.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

const OTHER = nodeId('d2');

class Harness {
  readonly clock = new SimulatedClock();
  readonly told: number[] = [];
  readonly changes: { readonly node: NodeId; readonly heardMs: number; readonly atMs: number }[] = [];
  readonly liveness = new NodeLiveness({
    clock: this.clock,
    random: new Prng('liveness'),
    intervalMs: 100,
    silentAfterMs: 400,
    broadcast: (epoch) => this.told.push(epoch),
    onChange: (node) =>
      this.changes.push({ node, heardMs: this.liveness.lastHeartbeatMs(node), atMs: this.clock.nowMs() }),
  });
}

describe('the liveness signals of nodes', () => {
  it('are sent at each interval, in the current epoch', async () => {
    const { liveness, clock, told } = new Harness();
    const { epoch } = liveness;
    liveness.start();
    await clock.advance(250);
    liveness.beginEpoch();
    await clock.advance(100);
    expect(told).to.deep.equal([epoch, epoch, epoch, epoch + 1]);
    liveness.stop();
    await clock.advance(1_000);
    expect(told).to.have.lengthOf(4);
  });

  it('are reported missing once, after the timeout, and reported when they return', async () => {
    const { liveness, clock, changes } = new Harness();
    liveness.start();
    await clock.advance(50);
    const heardMs = clock.nowMs();
    liveness.onAlive(OTHER, 7);
    expect(liveness.isAlive(OTHER, 7)).to.equal(true);
    expect(liveness.isAlive(OTHER, 8)).to.equal(false);
    await clock.advance(2_000);
    expect(liveness.isAlive(OTHER)).to.equal(false);
    liveness.onAlive(OTHER, 7);
    expect(liveness.isAlive(OTHER)).to.equal(true);
    expect(changes).to.deep.equal([
      { node: OTHER, heardMs: Number.NEGATIVE_INFINITY, atMs: heardMs },
      { node: OTHER, heardMs, atMs: heardMs + 400 },
      { node: OTHER, heardMs, atMs: heardMs + 2_000 },
    ]);
  });

  it('are reported missing although the timers of this process are always late', async () => {
    const { liveness, clock } = new Harness();
    const setTimer = clock.setTimer.bind(clock);
    clock.setTimer = (delayMs, fire) => setTimer(delayMs + 1.5 * STALL_MS, fire);
    liveness.start();
    liveness.onAlive(OTHER, 7);
    await clock.advance(2_000);
    expect(liveness.isAlive(OTHER)).to.equal(false);
  });

  it('of a new epoch end the previous one, as of its last signal', async () => {
    const { liveness, clock, changes } = new Harness();
    liveness.start();
    liveness.onAlive(OTHER, 7);
    const heardMs = clock.nowMs();
    await clock.advance(90);
    liveness.onAlive(OTHER, 8);
    expect(changes.slice(1)).to.deep.equal([{ node: OTHER, heardMs, atMs: heardMs + 90 }]);
    expect(liveness.isAlive(OTHER, 8)).to.equal(true);
  });
});
