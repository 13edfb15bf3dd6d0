import { FlotillaError } from '../base/index.js';

export interface DrainOptions {
  /** Maximum time to wait for in-flight calls, in milliseconds. Default 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** Returns the timeout of a drain, or its default. @throws FlotillaError `OPTION_INVALID` */
export function drainTimeoutMs(options: DrainOptions = {}): number {
  const isObject = typeof options === 'object' && options !== null;
  const timeoutMs = isObject ? (options.timeoutMs ?? 10_000) : undefined;
  if (typeof timeoutMs === 'number' && !Number.isNaN(timeoutMs)) return Math.max(0, timeoutMs);
  throw new FlotillaError('OPTION_INVALID', 'the options of a drain are { timeoutMs }, with a number of milliseconds');
}
