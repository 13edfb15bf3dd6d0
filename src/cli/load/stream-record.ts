import { setMaxListeners } from 'node:events';
import { onAbort } from '../../base/index.js';
import { encodeMessage } from '../../rpc/index.js';
import { isStopped, LatencyHistogram, type LoadRecord } from './record.js';
import { HICCUP_MS } from './run-load.js';
import type { TestPeriod } from './test-period.js';

export type Direction = 'sent' | 'received';
type Flows = Readonly<Record<Direction, { messages: number; bytes: number }>>;

/** The figures of all streams of one method. */
export class StreamRecord {
  readonly firstMessages = new LatencyHistogram();
  readonly gaps = new LatencyHistogram();
  /** All messages after the warm-up. */
  readonly total = newFlows();
  /** Those of them that were sent or received before the load ended. */
  readonly duringLoad = newFlows();
  /** The messages of the calls that are counted as successful. */
  readonly ofSuccesses = newFlows();
  /** Streams that were stopped before their first reply. */
  silent = 0;
  /** The longest time for which a stopped stream had been waiting for a message. */
  openWaitMs = 0;
  /** Streams are taken to be endless until a handler has ended one without an error, even during the warm-up. */
  isEndless = true;
  private readonly period: TestPeriod;
  private readonly stopping = new AbortController();

  constructor(period: TestPeriod) {
    this.period = period;
    const { stopping } = this;
    setMaxListeners(0, stopping.signal);
    // Finite streams get time to finish, or only the short ones would be measured.
    onAbort(period.ended, () => {
      if (this.isEndless || period.interrupted.aborted) stopping.abort();
      else this.abortAfterGrace(stopping);
    });
    onAbort(period.interrupted, () => period.ended.aborted && stopping.abort());
  }

  /** Returns the signal that stops a new stream. One that a script opens after the load has its own time to finish. */
  stopSignal(): AbortSignal {
    return (this.period.ended.aborted ? this.abortAfterGrace(new AbortController()) : this.stopping).signal;
  }

  /** The grace does not depend on the measured latencies, which would give a slower service more time. */
  private abortAfterGrace(controller: AbortController): AbortController {
    const graceMs = this.isEndless ? HICCUP_MS : Math.max(GRACE_MS_MIN, this.period.nowMs());
    void this.period.clock.sleep(graceMs).then(() => controller.abort());
    return controller;
  }
}

/** One streaming call. */
export class MeasuredStream {
  /** Aborted when its replies must end. */
  readonly stopped: AbortSignal;
  private readonly stream: StreamRecord;
  private readonly period: TestPeriod;
  private readonly record: LoadRecord;
  private readonly isMeasured: boolean;
  private readonly startMs: number;
  private readonly own = newFlows();
  private lastMessageMs: number | undefined;
  private lastGapMs = 0;
  /** Messages that existed before the call. They count when it ends, because only then are they known to be sent. */
  private listed: Iterable<unknown> = [];

  constructor(period: TestPeriod, record: LoadRecord, stream: StreamRecord, waitedMs: number) {
    this.period = period;
    this.record = record;
    this.stream = stream;
    this.stopped = stream.stopSignal();
    this.isMeasured = period.isMeasuring;
    this.startMs = period.nowMs() - waitedMs;
  }

  sendList(messages: Iterable<unknown>): void {
    this.listed = [...messages];
  }

  send(message: unknown): void {
    this.count('sent', message);
  }

  receive(message: unknown): void {
    const { period, stream, lastMessageMs } = this;
    const nowMs = period.nowMs();
    if (lastMessageMs === undefined) {
      if (this.isMeasured) stream.firstMessages.add(nowMs - this.startMs);
      period.timeline?.at(nowMs).firstMessages.add(nowMs - this.startMs);
    } else {
      this.lastGapMs = nowMs - lastMessageMs;
      if (period.isMeasuring) stream.gaps.add(this.lastGapMs);
    }
    this.lastMessageMs = nowMs;
    if (period.timeline !== undefined) period.timeline.at(nowMs).messages += 1;
    this.count('received', message);
  }

  /** @param isWhole false if the reader has left early, which says nothing about the length of such streams */
  succeed(isWhole = true): void {
    const { stream, own } = this;
    const latencyMs = this.period.nowMs() - this.startMs;
    if (isWhole) stream.isEndless = false;
    for (const message of this.listed) this.send(message);
    if (!this.isMeasured) return;
    this.record.success(latencyMs);
    addTo(stream.ofSuccesses.sent, own.sent);
    addTo(stream.ofSuccesses.received, own.received);
  }

  /** @param hasReplies false for an upload, which waits for no message */
  fail(error: unknown, hasReplies = true): void {
    const { period, stream, lastMessageMs } = this;
    if (!period.isMeasuring) return;
    const [nowMs, wasStopped] = [period.nowMs(), isStopped(error, period.ended)];
    if (wasStopped && stream.isEndless) {
      period.hasStoppedFeeds = true;
      this.record.stopped += 1;
    } else this.record.failure(error, nowMs - this.startMs);
    if (!hasReplies) return;
    // The wait for the next message would have lasted longer. It counts unless it is short, so that a stall shows.
    const waitMs = nowMs - (lastMessageMs ?? this.startMs);
    const waits = lastMessageMs === undefined ? stream.firstMessages : stream.gaps;
    if (waitMs >= this.lastGapMs) waits.addFailure(waitMs, error);
    if (wasStopped) stream.openWaitMs = Math.max(stream.openWaitMs, waitMs);
    if (wasStopped && lastMessageMs === undefined) stream.silent += 1;
  }

  private count(direction: Direction, message: unknown): void {
    const { period, stream } = this;
    if (!period.isMeasuring) return;
    const one = { messages: 1, bytes: sizeOf(message) };
    addTo(this.own[direction], one);
    addTo(stream.total[direction], one);
    if (!period.ended.aborted) addTo(stream.duringLoad[direction], one);
  }
}

function newFlows(): Flows {
  return { sent: { messages: 0, bytes: 0 }, received: { messages: 0, bytes: 0 } };
}

function addTo(flow: Flows[Direction], more: Flows[Direction]): void {
  flow.messages += more.messages;
  flow.bytes += more.bytes;
}

/** The length of binary data or of text in UTF-8. Other values count as MessagePack. */
function sizeOf(message: unknown): number {
  if (typeof message === 'string' || message instanceof Uint8Array) return Buffer.byteLength(message);
  const { start, end } = encodeMessage(message);
  return end - start;
}

const GRACE_MS_MIN = 30_000;
