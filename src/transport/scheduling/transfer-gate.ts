import type { Clock, Timer } from '../../base/index.js';
import type { Connection, SendGate, Stream } from '../connection.js';
import { DelayController, type DelaySample } from './delay-controller.js';

/**
 * Limits the streams of one connection to the window of a {@link DelayController}, and decides when to probe.
 *
 * A probe passes the same router queues as the data before it. So its answer both measures them and proves that this
 * data has left the network, delivered or not. Neither a lost data packet nor an unread stream blocks the window.
 */
export class TransferGate implements SendGate {
  private readonly controller = new DelayController();
  private readonly clock: Clock;
  private readonly connection: Pick<Connection, 'heardMs'>;
  /** `undefined` until the peer is known to answer probes. */
  private sendProbe: (() => void) | undefined;
  private isDisabled = false;
  /** Unanswered probes, oldest first. */
  private readonly probes: Pick<DelaySample, 'sentMs' | 'sentBytes' | 'flightBytes'>[] = [];
  private waiting = new Set<Stream>();
  /** All bytes so far, those before the last probe, and those before the last answered or overdue one. */
  private sentBytes = 0;
  private probedBytes = 0;
  private clearedBytes = 0;
  /** The round trip of the last answered probe. */
  private rttMs = Number.POSITIVE_INFINITY;
  /** The bytes before the present pause. */
  private unpausedBytes = 0;
  /** What the pacer allows now. */
  private creditBytes = 0;
  private creditedMs = Number.NEGATIVE_INFINITY;
  private timer: Timer | undefined;
  private timerMs = 0;
  private timerDueMs = 0;
  private isProbeDeferred = false;
  /** Whether the last stream had more data than the transport could take. */
  private hasBacklog = false;

  constructor(clock: Clock, connection: Pick<Connection, 'heardMs'> = { heardMs: 0 }) {
    this.clock = clock;
    this.connection = connection;
  }

  /** The peer answers probes. Until then, only the initial window is sent. */
  enable(sendProbe: () => void): void {
    this.sendProbe = sendProbe;
    if (this.waiting.size > 0) this.probe();
    this.schedule();
  }

  /** Admits everything from now on, because the peer does not answer probes or the connection has ended. */
  disable(): void {
    this.isDisabled = true;
    this.sendProbe = undefined;
    this.timer?.cancel();
    this.wake();
  }

  admit(stream: Stream, bytes: number): number {
    if (this.isDisabled) return bytes;
    this.hasBacklog = stream.out.length > bytes;
    if (this.waiting.size === 0 && this.creditBytes < bytes) this.addCredit(TICK_MS);
    // Small messages do not wait behind a transfer.
    const leftBytes = this.controller.isPaused
      ? this.unpausedBytes - this.sentBytes
      : Math.min(this.freeBytes, this.creditBytes);
    if (stream.out.length <= SMALL_BYTES && leftBytes + OVERDRAFT_BYTES >= bytes) return bytes;
    if (this.isOpen) return Math.floor(Math.min(bytes, this.freeBytes, this.creditBytes));
    this.waiting.add(stream);
    // On a short path, waiting for the next tick would take longer than the round trip.
    if (4 * this.unprobedBytes >= this.controller.windowBytes) this.deferProbe();
    this.schedule();
    return 0;
  }

  onSent(bytes: number): void {
    this.sentBytes += bytes;
    this.creditBytes -= bytes;
    if (this.timer === undefined) this.schedule();
  }

  /** The peer has answered the oldest probe; see {@link DelaySample}. An answer without a probe is ignored. */
  onAnswer(arrivedMs: number, receivedBytes: number): void {
    const probe = this.probes.shift();
    if (probe === undefined) return;
    this.clearedBytes = Math.max(this.clearedBytes, probe.sentBytes);
    this.rttMs = this.clock.nowMs() - probe.sentMs;
    this.controller.onSample({ arrivedMs, receivedBytes, rttMs: this.rttMs, ...probe });
    if (this.timerMs > TICK_MS) {
      this.timer?.cancel();
      this.timer = undefined;
    }
    this.schedule();
    this.release();
  }

  private get freeBytes(): number {
    return this.controller.windowBytes - (this.sentBytes - this.clearedBytes);
  }

  private get unprobedBytes(): number {
    return this.sentBytes - this.probedBytes;
  }

  private get isOpen(): boolean {
    return !this.controller.isPaused && Math.min(this.freeBytes, this.creditBytes) >= SEND_BYTES_MIN;
  }

  private get isActive(): boolean {
    return this.waiting.size > 0 || this.unprobedBytes >= SMALL_BYTES || this.controller.isPaused;
  }

  /**
   * A lost probe or answer delays all later ones by a round trip. For that long, overdue probes count as answered if
   * other packets arrive, which shows that the peer has not stalled.
   */
  private clearOverdue(): void {
    const endBytes = (this.probes[0]?.sentBytes ?? 0) + this.controller.pathBytes;
    for (const { sentMs, sentBytes } of this.probes) {
      if (this.connection.heardMs - sentMs < this.rttMs + TICK_MS || sentBytes > endBytes) return;
      this.clearedBytes = Math.max(this.clearedBytes, sentBytes);
    }
  }

  /** Credits the time that has passed, up to a burst of `burstMs` or of one stall. */
  private addCredit(burstMs: number): void {
    const nowMs = this.clock.nowMs();
    const { bytesPerMs } = this.controller;
    const burstBytes = Math.max(
      SMALL_BYTES,
      Math.max(burstMs, this.controller.stall.ms) * bytesPerMs,
      this.creditBytes,
    );
    this.creditBytes = Math.min(burstBytes, this.creditBytes + (nowMs - this.creditedMs) * bytesPerMs);
    this.creditedMs = nowMs;
  }

  private release(): void {
    if (this.waiting.size === 0) return;
    // Data that waited only for the pacer loses nothing when a busy event loop runs the timer late.
    const wasPaced = this.creditBytes < SEND_BYTES_MIN && !this.controller.isPaused;
    this.addCredit(wasPaced ? LATE_MS_MAX : TICK_MS);
    this.creditBytes = Math.min(this.creditBytes, this.controller.windowBytes);
    if (this.isOpen) this.wake();
  }

  private wake(): void {
    const { waiting } = this;
    this.waiting = new Set();
    for (const stream of waiting) stream.flush();
  }

  /** Probes slow down while they are unanswered, so their number grows only logarithmically with the silence. */
  private probeIntervalMs(nowMs: number): number {
    return (nowMs - (this.probes[0]?.sentMs ?? nowMs)) / PROBES_PER_ROUND_TRIP;
  }

  private schedule(): void {
    if (this.timer !== undefined || this.sendProbe === undefined || !this.isActive) return;
    const awaitsAnswer = this.controller.isPaused || this.freeBytes < SEND_BYTES_MIN;
    this.timerMs = Math.max(TICK_MS, awaitsAnswer ? this.probeIntervalMs(this.clock.nowMs()) : 0);
    this.timerDueMs = this.clock.nowMs() + this.timerMs;
    this.timer = this.clock.setTimer(this.timerMs, this.tick);
  }

  /** Probes continue while data waits. They reveal a lost one, and give a busy receiver a fresh one to read. */
  private readonly tick = (): void => {
    const nowMs = this.clock.nowMs();
    this.timer = undefined;
    this.controller.stall.record(nowMs, nowMs - this.timerDueMs);
    for (const stream of this.waiting) if (stream.out.length === 0) this.waiting.delete(stream);
    if (!this.isActive) return;
    if (!this.controller.isPaused) this.unpausedBytes = this.sentBytes;
    this.clearOverdue();
    // A competing transfer may be limited only by loss, and without a pause it would not notice that it is alone.
    const isWaiting = this.waiting.size > 0 || (this.hasBacklog && this.controller.isCompeting);
    this.controller.onTick(nowMs, this.clock.wallMs(), isWaiting);
    const lastMs = this.probes.at(-1)?.sentMs;
    if (lastMs === undefined || nowMs - lastMs >= Math.max(TICK_MS / 2, this.probeIntervalMs(lastMs))) this.probe();
    this.schedule();
    this.release();
  };

  /** The probe has priority, so it would overtake the data of this event-loop iteration. */
  private deferProbe(): void {
    if (this.isProbeDeferred) return;
    this.isProbeDeferred = true;
    this.clock.defer?.(() => {
      this.isProbeDeferred = false;
      if (this.unprobedBytes > 0) this.probe();
    });
  }

  private probe(): void {
    if (this.sendProbe === undefined) return;
    const { sentBytes } = this;
    this.probes.push({ sentMs: this.clock.nowMs(), sentBytes, flightBytes: sentBytes - this.clearedBytes });
    this.probedBytes = sentBytes;
    this.sendProbe();
  }
}

const TICK_MS = 4;
const LATE_MS_MAX = 100;
const PROBES_PER_ROUND_TRIP = 8;
/** Less would be sent in packets that are mostly headers. */
const SEND_BYTES_MIN = 1_024;
/** Streams with no more than `SMALL_BYTES` to send may exceed any limit, together by `OVERDRAFT_BYTES`. */
const SMALL_BYTES = 4 * 1024;
const OVERDRAFT_BYTES = 8 * 1024;
