import { FlotillaError } from '../base/index.js';

/**
 * Returns options without the removed setting `compatibility`, and rejects it if it selects the defaults of an earlier release.
 * It cannot be ignored: without the `matchBy` that it has selected, a parent whose child has another input fails.
 *
 * @param name the name of the option in the error message
 * @throws FlotillaError `OPTION_INVALID` with the upgrade step, also if `FLOTILLA_COMPATIBILITY` has such a value
 */
export function withoutCompatibility(options: object, name = 'option compatibility'): Record<string, unknown> {
  const { compatibility, ...others } = options as Record<string, unknown>;
  reject(name, compatibility);
  reject('the environment variable FLOTILLA_COMPATIBILITY', process.env.FLOTILLA_COMPATIBILITY || undefined);
  return others;
}

function reject(name: string, value: unknown): void {
  if (value === undefined || value === DEFAULT_VALUE) return;
  throw new FlotillaError(
    'OPTION_INVALID',
    `${name} is ${JSON.stringify(value)}, but this setting no longer exists: follow "If you set compatibility" in CHANGELOG.md, ` +
      "which says whether your child jobs need matchBy: 'id', and then remove the setting",
  );
}

/** It selects nothing, so it is harmless. */
const DEFAULT_VALUE = '0.6';
