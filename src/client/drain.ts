import { type Duration, FlotillaError, OPTION, OptionReader } from '../base/index.js';

export interface DrainOptions {
  /** Maximum time to wait for in-flight calls. Default 10 s. */
  readonly timeoutMs?: Duration | undefined;
}

/** Returns the timeout of a drain, or its default. @throws FlotillaError `OPTION_INVALID` */
export function drainTimeoutMs(options: DrainOptions = {}): number {
  if (typeof options === 'number')
    throw new FlotillaError('OPTION_INVALID', `write { timeoutMs: ${options} } for a drain`);
  return Math.max(0, Number(OPTIONS.read(options).timeoutMs ?? 10_000));
}

const OPTIONS = new OptionReader('OPTION_INVALID', { timeoutMs: OPTION.duration });
