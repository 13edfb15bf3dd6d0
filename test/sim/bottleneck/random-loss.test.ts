import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { type Stream, TransferGate } from '../../../src/transport/index.js';
import { Bottleneck } from './bottleneck.js';

const ONE_WAY_MS = 25;
const DATAGRAM_BYTES = 1_350;

/** An endless transfer that only the gate limits. As in QUIC, a lost probe or answer delays those behind it. */
class LossyTransfer {
  readonly clock = new SimulatedClock();
  readonly link: Bottleneck;
  sentBytes = 0;
  receivedBytes = 0;
  /** When the last acknowledgement arrived. */
  heardMs = 0;
  /** Whether the peer answers probes, and acknowledges data. */
  isAnswering = true;
  isAcknowledging = true;
  private readonly gate = new TransferGate(this.clock, this);
  private readonly stream = { out: { length: 1 << 30 }, flush: () => this.send() } as unknown as Stream;
  private readonly lossRate: number;
  private readonly random: Prng;
  private lastProbeMs = 0;
  private lastAnswerMs = 0;

  constructor(megabits: number, lossRate: number, seed: number) {
    this.link = new Bottleneck(this.clock, megabits);
    this.lossRate = lossRate;
    this.random = new Prng(`loss ${seed}`);
    this.gate.enable(() => this.probe());
    this.send();
  }

  /** Lets time pass. Returns the fraction of the link that the transfer got, and the 90th percentile of its queue. */
  async measure(ms: number): Promise<{ share: number; queueMs: number }> {
    const { clock, link, receivedBytes } = this;
    const queuesMs: number[] = [];
    for (let atMs = 0; atMs < ms; atMs += 7) clock.setTimer(atMs, () => queuesMs.push(link.queueMs));
    await clock.advance(ms);
    const queueMs = queuesMs.sort((a, b) => a - b)[Math.floor(0.9 * queuesMs.length)] as number;
    return { share: (this.receivedBytes - receivedBytes) / (ms * link.bytesPerMs), queueMs };
  }

  private send(): void {
    const bytes = this.gate.admit(this.stream, 1 << 30);
    if (bytes === 0) return;
    this.gate.onSent(bytes);
    this.sentBytes += bytes;
    let wireBytes = bytes;
    for (let at = 0; at < bytes; at += DATAGRAM_BYTES) if (this.resendMs() > 0) wireBytes += DATAGRAM_BYTES;
    const { clock } = this;
    const delayMs = this.link.pass(wireBytes) + ONE_WAY_MS;
    clock.setTimer(delayMs, () => (this.receivedBytes += bytes));
    clock.setTimer(delayMs + ONE_WAY_MS, () => {
      if (this.isAcknowledging) this.heardMs = clock.nowMs();
    });
    this.send();
  }

  private probe(): void {
    const { clock } = this;
    const arrivedMs = Math.max(this.lastProbeMs, clock.nowMs() + this.link.pass(60) + ONE_WAY_MS + this.resendMs());
    this.lastProbeMs = arrivedMs;
    this.lastAnswerMs = Math.max(this.lastAnswerMs, arrivedMs + ONE_WAY_MS + this.resendMs());
    let receivedBytes = 0;
    clock.setTimer(arrivedMs - clock.nowMs(), () => (receivedBytes = this.receivedBytes));
    clock.setTimer(this.lastAnswerMs - clock.nowMs(), () => {
      if (this.isAnswering) this.gate.onAnswer(arrivedMs, receivedBytes);
    });
  }

  /** The delay that losses add to one datagram. */
  private resendMs(): number {
    return this.random.chance(this.lossRate) ? 2.25 * ONE_WAY_MS + this.resendMs() : 0;
  }
}

describe('the transfer gate on a long path with random loss, in virtual time', () => {
  for (const [megabits, lossRate, shareMin] of [
    [20, 0.01, 0.92],
    [50, 0.03, 0.82],
    [4, 0.03, 0.8],
  ] as const) {
    it(`fills ${megabits} Mbit/s at ${100 * lossRate} % loss, and keeps the queue short`, async () => {
      for (const seed of [1, 2, 3]) {
        const transfer = new LossyTransfer(megabits, lossRate, seed);
        await transfer.clock.advance(2_000);
        const { share, queueMs } = await transfer.measure(8_000);
        expect(share, `share of the link with seed ${seed}`).to.be.above(shareMin);
        expect(queueMs, `queue with seed ${seed}`).to.be.below(20);
      }
    });
  }

  for (const [peer, isAcknowledging, roundTripsMin, roundTripsMax] of [
    ['has stalled', false, 0, 0.2],
    ['only acknowledges', true, 0.5, 1.5],
  ] as const) {
    it(`sends at most ${roundTripsMax} round trips of data beyond its window to a peer that ${peer}`, async () => {
      const transfer = new LossyTransfer(20, 0, 1);
      await transfer.clock.advance(2_000);
      const { sentBytes, link } = transfer;
      Object.assign(transfer, { isAnswering: false, isAcknowledging });
      await transfer.clock.advance(2_000);
      const roundTrips = (transfer.sentBytes - sentBytes) / (2 * ONE_WAY_MS * link.bytesPerMs);
      expect(roundTrips).to.be.within(roundTripsMin, roundTripsMax);
    });
  }
});
