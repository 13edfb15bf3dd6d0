import { setMaxListeners } from 'node:events';
import { onAbort } from '../../base/index.js';
import { encodeMessage } from '../../rpc/index.js';
import { isStopped, type Latencies, LatencyHistogram, type LoadRecord } from './record.js';
import type { TestPeriod } from './test-period.js';

/** Messages in one direction. */
class Flow {
  messages = 0;
  bytes = 0;

  add(messages: number, bytes: number): void {
    this.messages += messages;
    this.bytes += bytes;
  }
}

export type Direction = 'sent' | 'received';
type Flows = Readonly<Record<Direction, Flow>>;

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
  /** Streams that have outlasted the time that they were given to finish. */
  overdue = 0;
  /** Stopped streams that had been waiting for much longer than any gap between messages. */
  stalled = 0;
  /** The duration of the longest stream that its handler has ended without an error, even during the warm-up. */
  longestMs: number | undefined;
  private readonly period: TestPeriod;
  private readonly timeoutMs: number | undefined;
  private readonly stopping = new AbortController();
  /** The histograms before the first stream was stopped. They are too slow to read for each of many streams. */
  private beforeStop: { readonly first: Latencies; readonly gap: Latencies } | undefined;

  /** @param timeoutMs that of each stream, if they have one */
  constructor(period: TestPeriod, timeoutMs: number | undefined) {
    this.period = period;
    this.timeoutMs = timeoutMs;
    const { stopping } = this;
    setMaxListeners(0, stopping.signal);
    // If no stream has ended yet, they are taken to be endless. Otherwise they get time to finish, or only the short
    // ones would be measured.
    onAbort(period.ended, () => {
      if (this.longestMs === undefined || period.interrupted.aborted) stopping.abort();
      else this.abortAfterGrace(stopping);
    });
    onAbort(period.interrupted, () => period.ended.aborted && stopping.abort());
  }

  /** Returns the signal that stops a new stream. One that a script opens after the load has its own time to finish. */
  stopSignal(): AbortSignal {
    return (this.period.ended.aborted ? this.abortAfterGrace(new AbortController()) : this.stopping).signal;
  }

  /** A stopped stream's wait for its next message would have lasted longer. It counts if it is long, so that a stall shows. */
  addOpenWait(waitMs: number, isFirst: boolean): void {
    this.beforeStop ??= { first: this.firstMessages.latencies(), gap: this.gaps.latencies() };
    const { first, gap } = this.beforeStop;
    if (waitMs > (isFirst ? first : gap).p50) (isFirst ? this.firstMessages : this.gaps).add(waitMs);
    if (waitMs > graceMsFor(Math.max(first.max, gap.max))) this.stalled += 1;
    if (isFirst) this.silent += 1;
  }

  private abortAfterGrace(controller: AbortController): AbortController {
    setTimeout(() => controller.abort(), this.timeoutMs ?? graceMsFor(this.longestMs ?? 0)).unref();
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
    } else if (period.isMeasuring) stream.gaps.add(nowMs - lastMessageMs);
    this.lastMessageMs = nowMs;
    if (period.timeline !== undefined) period.timeline.at(nowMs).messages += 1;
    this.count('received', message);
  }

  /** @param isWhole false if the reader has left early, which says nothing about the length of such streams */
  succeed(isWhole = true): void {
    const { stream, own } = this;
    const latencyMs = this.period.nowMs() - this.startMs;
    if (isWhole) stream.longestMs = Math.max(stream.longestMs ?? 0, latencyMs);
    for (const message of this.listed) this.send(message);
    if (!this.isMeasured) return;
    this.record.success(latencyMs);
    stream.ofSuccesses.sent.add(own.sent.messages, own.sent.bytes);
    stream.ofSuccesses.received.add(own.received.messages, own.received.bytes);
  }

  fail(error: unknown): void {
    const { period, stream, lastMessageMs } = this;
    if (!period.isMeasuring) return;
    this.record.failure(error);
    if (!isStopped(error, period.ended)) return;
    stream.addOpenWait(period.nowMs() - (lastMessageMs ?? this.startMs), lastMessageMs === undefined);
    if (this.stopped.aborted && stream.longestMs !== undefined) stream.overdue += 1;
  }

  private count(direction: Direction, message: unknown): void {
    const { period, stream } = this;
    if (!period.isMeasuring) return;
    const bytes = sizeOf(message);
    this.own[direction].add(1, bytes);
    stream.total[direction].add(1, bytes);
    if (!period.ended.aborted) stream.duringLoad[direction].add(1, bytes);
  }
}

/** How long a call without a timeout is expected to take at most, given the longest that has succeeded. */
export function graceMsFor(longestMs: number): number {
  return Math.max(GRACE_MS_MIN, 2 * longestMs);
}

function newFlows(): Flows {
  return { sent: new Flow(), received: new Flow() };
}

/** The length of binary data or of text in UTF-8. Other values count as MessagePack. */
function sizeOf(message: unknown): number {
  if (typeof message === 'string' || message instanceof Uint8Array) return Buffer.byteLength(message);
  const { start, end } = encodeMessage(message);
  return end - start;
}

const GRACE_MS_MIN = 1_000;
