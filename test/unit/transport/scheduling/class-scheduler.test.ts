import { expect } from 'chai';
import { TrafficClassScheduler } from '../../../../src/transport/index.js';

const OPTIONS = { controlReserveBytes: 100, streamQuantumBytes: 50, bulkQuantumBytes: 80 };
const PLENTY = 10_000;

function scheduler(): TrafficClassScheduler {
  const made = new TrafficClassScheduler(OPTIONS);
  made.setWindow(PLENTY);
  made.beginTurn();
  return made;
}

/** Picks, hands over all that was offered, and describes it, for example `4:50`; `-` when nothing may be sent. */
function sendPicked(scheduler: TrafficClassScheduler, waiting: Map<number, number>, capacityBytes: number): string {
  const pick = scheduler.pick(capacityBytes);
  if (pick === null) return '-';
  const { streamId, bytesMax } = pick;
  const left = (waiting.get(streamId) ?? 0) - bytesMax;
  waiting.set(streamId, left);
  scheduler.sent(streamId, bytesMax, left);
  return `${streamId}:${bytesMax}`;
}

/** Adds streams `[id, class, bytes]` and marks them ready. */
function fill(
  scheduler: TrafficClassScheduler,
  streams: readonly (readonly [number, 'control' | 'data' | 'bulk', number])[],
): Map<number, number> {
  const waiting = new Map<number, number>();
  for (const [streamId, trafficClass, bytes] of streams) {
    scheduler.add(streamId, trafficClass);
    scheduler.markReady(streamId, bytes);
    waiting.set(streamId, bytes);
  }
  return waiting;
}

describe('transport/scheduling: class scheduler', () => {
  it('offers control before data and data before bulk, in whatever order they became ready', () => {
    const lanes = scheduler();
    const waiting = fill(lanes, [
      [8, 'bulk', 10],
      [4, 'data', 10],
      [0, 'control', 10],
    ]);
    const order = [1, 2, 3, 4].map(() => sendPicked(lanes, waiting, PLENTY));
    expect(order).to.deep.equal(['0:10', '4:10', '8:10', '-']);
  });

  it('offers nothing when nothing waits or the connection accepts nothing', () => {
    const lanes = scheduler();
    lanes.add(0, 'control');
    expect(lanes.pick(PLENTY)).to.equal(null);
    lanes.markReady(0, 5);
    expect(lanes.pick(0)).to.equal(null);
    expect(lanes.pick(PLENTY)).to.include({ streamId: 0, bytesMax: 5 });
  });

  it('lets control use the reserve, but not data or bulk', () => {
    const lanes = scheduler();
    fill(lanes, [[4, 'data', 40]]);
    expect(lanes.pick(100)).to.equal(null);
    expect(lanes.pick(101)).to.include({ streamId: 4, bytesMax: 1 });
    lanes.setClass(4, 'bulk');
    expect(lanes.pick(100)).to.equal(null);
    expect(lanes.pick(103)).to.include({ streamId: 4, bytesMax: 3 });
    lanes.setClass(4, 'control');
    expect(lanes.pick(100)).to.include({ streamId: 4, bytesMax: 40 });
  });

  it('keeps less in reserve than the headers of a window take, so that a saturated one is full and may grow', () => {
    const lanes = new TrafficClassScheduler({ ...OPTIONS, controlReserveBytes: 8_192, streamQuantumBytes: 1_000_000 });
    lanes.add(4, 'data');
    for (const datagrams of [2, 10, 40, 400]) {
      const windowBytes = 1_350 * datagrams;
      lanes.setWindow(windowBytes, 1_350);
      lanes.markReady(4, 1_000_000);
      lanes.beginTurn();
      const dataBytes = lanes.pick(windowBytes)?.bytesMax ?? 0;
      expect(dataBytes).to.be.within(windowBytes - 540, windowBytes - 1);
      // A packet has at least 42 bytes of headers (RFC 9000, sections 17.3 and 19.8; RFC 9001, section 5.3).
      expect(dataBytes + 42 * datagrams, `${datagrams} datagrams`).to.be.at.least(windowBytes);
    }
  });

  it('lets bulk fill a window of which acknowledgements free only one packet at a time', () => {
    const lanes = new TrafficClassScheduler({ ...OPTIONS, controlReserveBytes: 8_192, bulkQuantumBytes: 1_000_000 });
    lanes.setWindow(100 * 1_350, 1_350);
    fill(lanes, [[4, 'bulk', 1_000_000]]);
    expect(lanes.pick(1_350)?.bytesMax).to.be.within(1_350 - 42, 1_350 - 1);
  });

  it('keeps at most a quarter of the window in reserve, so that data moves through a small window', () => {
    const lanes = scheduler();
    fill(lanes, [[4, 'data', 40]]);
    lanes.setWindow(80);
    expect(lanes.pick(30)).to.include({ streamId: 4, bytesMax: 10 });
  });

  it('assumes the smallest window of RFC 9002, section 7.2, until it is told one', () => {
    const lanes = new TrafficClassScheduler({ ...OPTIONS, controlReserveBytes: 1_000_000, streamQuantumBytes: 10_000 });
    lanes.add(4, 'data');
    lanes.markReady(4, 5_000);
    expect(lanes.pick(2_400)).to.include({ bytesMax: 1_800 });
  });

  it('serves the streams of a class round-robin, one quantum each', () => {
    const lanes = scheduler();
    const waiting = fill(lanes, [
      [4, 'data', 120],
      [8, 'data', 60],
    ]);
    const order = [1, 2, 3, 4, 5, 6].map(() => sendPicked(lanes, waiting, PLENTY));
    expect(order).to.deep.equal(['4:50', '8:50', '4:50', '8:10', '4:20', '-']);
  });

  it('lets a stream finish its quantum after the connection accepted only a part of it', () => {
    const lanes = scheduler();
    const waiting = fill(lanes, [
      [4, 'data', 200],
      [8, 'data', 200],
    ]);
    expect(sendPicked(lanes, waiting, 120)).to.equal('4:20');
    lanes.beginTurn();
    expect(sendPicked(lanes, waiting, PLENTY)).to.equal('4:30');
    expect(sendPicked(lanes, waiting, PLENTY)).to.equal('8:50');
  });

  it('offers all bulk streams together one bulk quantum per iteration, and requests another iteration', () => {
    const lanes = scheduler();
    const waiting = fill(lanes, [
      [4, 'bulk', 30],
      [8, 'bulk', 200],
    ]);
    const first = [1, 2, 3].map(() => sendPicked(lanes, waiting, PLENTY));
    expect(first).to.deep.equal(['4:30', '8:50', '-']);
    expect(lanes.turnLimited).to.equal(true);
    lanes.beginTurn();
    expect(lanes.turnLimited).to.equal(false);
    expect(sendPicked(lanes, waiting, PLENTY)).to.equal('8:30');
  });

  it('does not request another iteration when bulk waits for capacity', () => {
    const lanes = scheduler();
    fill(lanes, [[4, 'bulk', 30]]);
    expect(lanes.pick(100)).to.equal(null);
    expect(lanes.turnLimited).to.equal(false);
  });

  it('skips a blocked stream until the next iteration, while others of its class continue', () => {
    const lanes = scheduler();
    const waiting = fill(lanes, [
      [4, 'data', 10],
      [8, 'data', 10],
    ]);
    lanes.blocked(4);
    lanes.markReady(4, 20);
    waiting.set(4, 20);
    expect(sendPicked(lanes, waiting, PLENTY)).to.equal('8:10');
    expect(sendPicked(lanes, waiting, PLENTY)).to.equal('-');
    lanes.beginTurn();
    expect(sendPicked(lanes, waiting, PLENTY)).to.equal('4:20');
  });

  it('keeps a blocked stream blocked through a change of class', () => {
    const lanes = scheduler();
    fill(lanes, [[4, 'bulk', 10]]);
    lanes.blocked(4);
    lanes.setClass(4, 'control');
    expect(lanes.pick(PLENTY)).to.equal(null);
    lanes.beginTurn();
    expect(lanes.pick(PLENTY)).to.include({ streamId: 4, bytesMax: 10 });
  });

  it('treats an empty hand-over as blocked, so that a loop over pick ends', () => {
    const lanes = scheduler();
    fill(lanes, [[0, 'control', 10]]);
    lanes.sent(0, 0, 10);
    expect(lanes.pick(PLENTY)).to.equal(null);
  });

  it('keeps a stream in its place when more is written to it', () => {
    const lanes = scheduler();
    const waiting = fill(lanes, [
      [4, 'data', 10],
      [8, 'data', 10],
    ]);
    lanes.markReady(4, 25);
    waiting.set(4, 25);
    expect(sendPicked(lanes, waiting, PLENTY)).to.equal('4:25');
  });

  it('forgets a removed stream and what waited on it, and ignores calls about it', () => {
    const lanes = scheduler();
    fill(lanes, [[4, 'data', 10]]);
    lanes.remove(4);
    lanes.markReady(4, 10);
    lanes.sent(4, 3, 7);
    lanes.blocked(4);
    lanes.setClass(4, 'control');
    lanes.remove(4);
    expect(lanes.pick(PLENTY)).to.equal(null);
  });

  it('removes a stream whose bytes were dropped', () => {
    const lanes = scheduler();
    fill(lanes, [[4, 'data', 10]]);
    lanes.markReady(4, 0);
    expect(lanes.pick(PLENTY)).to.equal(null);
  });

  it('counts what was ready before a change of class in the new class', () => {
    const lanes = scheduler();
    fill(lanes, [
      [4, 'data', 10],
      [8, 'bulk', 10],
    ]);
    lanes.setClass(8, 'control');
    expect(lanes.pick(PLENTY)).to.include({ streamId: 8 });
    lanes.add(4, 'control');
    lanes.remove(8);
    expect(lanes.pick(50)).to.include({ streamId: 4 });
  });

  it('returns the same object every time', () => {
    const lanes = scheduler();
    fill(lanes, [[4, 'data', 10]]);
    const first = lanes.pick(PLENTY);
    expect(first).to.not.equal(null);
    expect(lanes.pick(PLENTY)).to.equal(first);
  });
});
