import { LoadRecord } from './record.js';
import { MeasuredStream, StreamRecord } from './stream-record.js';
import type { TestPeriod } from './test-period.js';

/** Measures the calls of one method, and the messages of its streams. */
export class MethodRecord {
  readonly record: LoadRecord;
  /** `undefined` unless the method streams. */
  stream: StreamRecord | undefined;
  /** Calls with one reply that have not ended. */
  inFlight = 0;
  private readonly period: TestPeriod;

  constructor(period: TestPeriod) {
    this.period = period;
    this.record = new LoadRecord({ ended: period.ended });
  }

  /**
   * Measures a call that has one reply.
   *
   * @param errorIn finds a failure that is reported within the reply
   */
  async reply<Reply>(call: () => Promise<Reply>, errorIn?: (reply: Reply) => Error | undefined): Promise<Reply> {
    const { period, record } = this;
    const [isMeasured, startMs] = [period.isMeasuring, period.nowMs()];
    this.inFlight += 1;
    try {
      const reply = await call();
      const error = errorIn?.(reply);
      if (error !== undefined && period.isMeasuring) record.failure(error, period.nowMs() - startMs);
      else if (isMeasured) record.success(period.nowMs() - startMs);
      return reply;
    } catch (error) {
      if (period.isMeasuring) record.failure(error, period.nowMs() - startMs);
      throw error;
    } finally {
      this.inFlight -= 1;
    }
  }

  /** Begins to measure a streaming call. For `waitedMs`, see `LoadTarget`. */
  openStream(waitedMs: number): MeasuredStream {
    this.stream ??= new StreamRecord(this.period);
    return new MeasuredStream(this.period, this.record, this.stream, waitedMs);
  }
}
