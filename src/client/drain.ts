import { FlotillaError, OPTION, OptionReader } from '../base/index.js';

export interface DrainOptions {
  /** Maximum time to wait for in-flight calls, in milliseconds. Default 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** Returns the timeout of a drain, or its default. @throws FlotillaError `OPTION_INVALID` */
export function drainTimeoutMs(options: DrainOptions = {}): number {
  if (typeof options === 'number')
    throw new FlotillaError('OPTION_INVALID', `write { timeoutMs: ${options} } for a drain`);
  return Math.max(0, OPTIONS.read(options).timeoutMs ?? 10_000);
}

const OPTIONS = new OptionReader('OPTION_INVALID', { timeoutMs: OPTION.duration });
