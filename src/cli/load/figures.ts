import { formatCount } from '../output/format.js';

/** Formats a latency with three significant digits: `0.438 ms`, `12.1 ms`. */
export function milliseconds(latencyMs: number): string {
  return `${Number(latencyMs.toPrecision(3))} ms`;
}

/** Formats calls per second: `0.25`, `39.6`, `12,000`. */
export function formatRate(perSecond: number): string {
  return perSecond < 100 ? String(roundRate(perSecond)) : formatCount(roundRate(perSecond));
}

/** Three significant digits, or a whole number. */
export function roundRate(rate: number): number {
  return rate < 100 ? Number(rate.toPrecision(3)) : Math.round(rate);
}

/** Formats a share of 1 with three significant digits: `0.002 %`, `80.7 %`. */
export function percent(share: number): string {
  return `${Number((100 * share).toPrecision(3))} %`;
}

export function seconds(durationMs: number): string {
  return `${(durationMs / 1_000).toFixed(1)} s`;
}
