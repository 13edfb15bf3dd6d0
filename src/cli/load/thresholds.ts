/** The syntax of `--threshold`. The command's parser loads this file, so it must not import the histograms. */
import { InvalidArgumentError } from 'commander';
import { parseDuration, parseNumber } from '../../base/index.js';
import { hasStreamResult, type MethodKind } from '../../rpc/index.js';
import { UsageError } from '../failure.js';

/** A condition that a test must meet, such as `p99<200ms`. */
export interface Threshold {
  readonly text: string;
  /** One of a script's methods; `undefined` for the test as a whole. */
  readonly method: string | undefined;
  readonly metric: Metric;
  readonly operator: keyof typeof OPERATORS;
  /** In milliseconds, calls, percent, or per second. */
  readonly limit: number;
}

export type Metric =
  | { readonly type: 'latency'; readonly of: 'call' | 'first' | 'gap'; readonly percentile: number | 'mean' }
  | { readonly type: 'errors' | 'unsent'; readonly isPercent: boolean }
  | { readonly type: 'rate' | 'messages' };

/** Parses thresholds that are separated by commas, and adds them to those of an earlier flag. */
export function thresholdList(text: string, earlier: readonly Threshold[] = []): Threshold[] {
  return [...earlier, ...text.split(',').map((each) => parseThreshold(each.trim()))];
}

/**
 * Rejects a threshold that a test of this kind cannot measure. It would otherwise fail only after the test.
 *
 * @throws UsageError
 */
export function requireMeasurable(thresholds: readonly Threshold[] | undefined, kind: MethodKind | 'script'): void {
  for (const threshold of thresholds ?? []) {
    const problem = problemOf(threshold, kind);
    if (problem !== undefined) throw new UsageError(`the threshold ${threshold.text} ${problem}`);
  }
}

function problemOf({ text, method, metric }: Threshold, kind: MethodKind | 'script'): string | undefined {
  if (method !== undefined) return kind === 'script' ? undefined : 'names a method, which is for --script';
  const needsReplies = metric.type === 'latency' && metric.of !== 'call';
  if (!needsReplies && metric.type !== 'messages') return undefined;
  if (kind === 'script') return `needs the name of a stream, as in 'SERVICE.METHOD:${text}'`;
  const isMeasured = needsReplies ? hasStreamResult(kind) : kind !== 'unary';
  return isMeasured ? undefined : 'is for streams, and this method has one reply';
}

function parseThreshold(text: string): Threshold {
  const [, method, name = '', operator, value = ''] = /^(?:(\S+):\s*)?([\w.]+)\s*([<>]=?|==?)\s*(.+)$/.exec(text) ?? [];
  const metric = metricOf(name, value.endsWith('%'));
  const limit = metric?.type === 'latency' ? parseDuration(value) : parseNumber(withoutUnit(value, metric));
  if (metric === undefined || !(limit >= 0) || (metric.type === 'unsent' && method !== undefined)) {
    throw new InvalidArgumentError(
      "Allowed: conditions in quotes, such as 'p99<200ms', 'mean<1s', 'max<5s', 'errors<1%', 'unsent=0' or 'rate>=500'; for streams 'first.p95<1s', 'gap.p99<100ms' or 'messages>=1000'; for a method of a script 'shop.buy:p99<50ms'.",
    );
  }
  if ('isPercent' in metric && !metric.isPercent && !Number.isInteger(limit)) {
    throw new InvalidArgumentError(`Allowed: a number of calls, or a percentage such as '${name}<1%'.`);
  }
  return { text, method, metric, operator: (operator === '==' ? '=' : operator) as Threshold['operator'], limit };
}

function metricOf(name: string, isPercent: boolean): Metric | undefined {
  if (name === 'errors' || name === 'unsent') return { type: name, isPercent };
  if (name === 'rate' || name === 'messages') return { type: name };
  const [, of = 'call', figure] = /^(?:(first|gap)\.)?(mean|max|p[\d.]+)$/.exec(name) ?? [];
  // `p999` is the name of p99.9 in the JSON report.
  const named = { mean: 'mean', max: 100, p999: 99.9 } as const;
  const percentile = named[figure as keyof typeof named] ?? Number(figure?.slice(1));
  // `p0.99` would be the latency of the fastest 1 %, but is meant as p99.
  if (percentile !== 'mean' && !(percentile >= 1 && percentile <= 100)) return undefined;
  return { type: 'latency', of: of as 'call' | 'first' | 'gap', percentile };
}

function withoutUnit(value: string, metric: Metric | undefined): string {
  return value.replace(metric !== undefined && 'isPercent' in metric ? /\s*%$/ : /\/s$/, '');
}

export const OPERATORS = {
  '<': (value: number, limit: number) => value < limit,
  '<=': (value: number, limit: number) => value <= limit,
  '>': (value: number, limit: number) => value > limit,
  '>=': (value: number, limit: number) => value >= limit,
  '=': (value: number, limit: number) => value === limit,
};
