import { escapeText } from '../../base/index.js';
import { formatCount } from '../output/format.js';
import { ProgressLine, type ProgressOutput } from '../output/progress-line.js';
import { formatRate, milliseconds } from './figures.js';
import type { TestPlan } from './measure-load.js';
import type { ErrorCount, LoadRecord } from './record.js';

/** Shows the progress of a load test: a bar that is redrawn on a terminal, or one line per second elsewhere. */
export class LoadProgress {
  private readonly output: ProgressOutput;
  private readonly plan: Pick<TestPlan, 'durationMs' | 'calls' | 'warmupMs'>;
  private readonly line: ProgressLine;
  private last = { elapsedMs: 0, calls: 0, messages: 0 };

  constructor(output: ProgressOutput, plan: LoadProgress['plan']) {
    this.output = output;
    this.line = new ProgressLine(output);
    this.plan = plan;
  }

  /** How often to call {@link show}, in milliseconds. */
  get intervalMs(): number {
    return this.output.isTTY === true ? 250 : 1_000;
  }

  /**
   * @param elapsedMs including the warm-up
   * @param messages the number that streams have received
   */
  show(elapsedMs: number, record: LoadRecord, messages: number): void {
    const { output, last } = this;
    const { durationMs, calls: callsMax, warmupMs = 0 } = this.plan;
    const calls = record.calls + record.failed;
    const rate = (count: number): string => formatRate((1_000 * count) / Math.max(elapsedMs - last.elapsedMs, 1));
    this.last = { elapsedMs, calls, messages };
    const measuredMs = elapsedMs - warmupMs;
    const parts =
      measuredMs < 0
        ? [`warming up ${secondsOf(elapsedMs, warmupMs)}`]
        : [
            callsMax === undefined
              ? secondsOf(measuredMs, durationMs)
              : `${formatCount(calls)}/${formatCount(callsMax)}`,
            `${rate(calls - last.calls)}/s`,
            ...(messages === 0 ? [] : [`${rate(messages - last.messages)} messages/s`]),
            ...(record.latencies.count === 0 ? [] : [50, 99]).map(
              (percentile) => `p${percentile} ${milliseconds(record.latencies.percentileMs(percentile))}`,
            ),
            ...(record.failed === 0 ? [] : [`${formatCount(record.failed)} failed`]),
          ];
    if (output.isTTY !== true) {
      output.write(`${parts.join('  ')}\n`);
      return;
    }
    const share = Math.min(Math.max(measuredMs / durationMs, calls / (callsMax ?? Number.POSITIVE_INFINITY), 0), 1);
    this.line.show(`[${'#'.repeat(Math.round(share * BAR)).padEnd(BAR, '.')}] ${parts.join('  ')}`);
  }

  /** Shows the first error of a kind, so that a long test with a wrong input can be stopped early. */
  showError({ code, reason, message }: ErrorCount): void {
    this.line.end();
    this.output.write(`${escapeText(`first failure with ${code} (${reason}): ${message}`)}\n`);
  }

  /** Removes the bar from the terminal. */
  end(): void {
    this.line.end();
  }
}

function secondsOf(elapsedMs: number, durationMs: number): string {
  return `${(elapsedMs / 1_000).toFixed(0)}/${(durationMs / 1_000).toFixed(0)} s`;
}

const BAR = 24;
