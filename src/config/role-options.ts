import {
  DURATION_FORMS,
  FlotillaError,
  parseAddress,
  parseAddresses,
  parseDuration,
  parseNumber,
  rejectUnknownOptions,
  type SocketAddress,
} from '../base/index.js';
import { withoutCompatibility } from './compatibility.js';
import { type Options, optionsSchema } from './schema/options.js';

/** The names of a role's own options, which are not groups of `Options`. The compiler reports a missing one. */
export type OwnOptions<T extends Options> = Readonly<Record<Exclude<keyof T, keyof Options>, true>>;

/**
 * Picks the groups of `Options` that are set in a role's options.
 *
 * @throws FlotillaError `OPTION_INVALID` when an option is neither a group nor one of the role's own options
 */
export function optionGroups<T extends Options>(options: T, own: OwnOptions<T>): Options {
  rejectUnknownOptions(withoutCompatibility(options), [...Object.keys(own), ...GROUPS]);
  return definedOnly(Object.fromEntries(GROUPS.map((group) => [group, options[group]])) as Options);
}

/** A copy of an object without the properties that are `undefined`. */
export function definedOnly<T extends object>(value: T): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const entries = Object.entries(value).filter(([, entry]) => entry !== undefined);
  return Object.fromEntries(entries) as { [K in keyof T]?: Exclude<T[K], undefined> };
}

/**
 * Returns the value of a role's numeric option, or its default.
 *
 * @throws FlotillaError `OPTION_INVALID` with the option, its value and the allowed range
 */
export function numberOption(name: keyof typeof ROLE_OPTIONS, value: number | undefined): number {
  const rule = ROLE_OPTIONS[name];
  if (value === undefined) return rule.default;
  const isDuration = name.endsWith('Ms');
  const parsed = isDuration ? parseDuration(value) : parseNumber(value);
  if (parsed >= rule.min && parsed <= rule.max) return parsed;
  const forms = isDuration && typeof value === 'string' ? ` (${DURATION_FORMS})` : '';
  throw new FlotillaError(
    'OPTION_INVALID',
    `option ${name} is ${String(value)}; allowed: ${rule.min}..${rule.max}${forms}`,
  );
}

/**
 * Reads the addresses of directors, given as an array or a comma-separated string. `option` is the name for error
 * messages.
 *
 * @throws FlotillaError `ADDRESS_INVALID`, `OPTION_INVALID` for an empty list
 */
export function parseDirectors(directors: string | readonly string[], option: string): SocketAddress[] {
  const addresses = typeof directors === 'string' ? parseAddresses(directors) : directors.map(parseAddress);
  if (addresses.length === 0) throw new FlotillaError('OPTION_INVALID', `option ${option} names no director`);
  return addresses;
}

const GROUPS = Object.keys(optionsSchema.entries) as (keyof Options)[];
const HOUR_MS = 3_600_000;

/**
 * Numeric options of a single role, such as `DirectorOptions.heartbeatMs`. They are given in code alongside the groups
 * of `Options`, not in files.
 */
export const ROLE_OPTIONS = {
  /** Directors and workers. 0 picks a free port. */
  bulkPort: { default: 0, min: 0, max: 65_535 },
  /** Directors. */
  heartbeatMs: { default: 1_000, min: 50, max: 60_000 },
  /** Directors. 0 disables rotation. */
  ticketRotationMs: { default: HOUR_MS, min: 0, max: 7 * 24 * HOUR_MS },
  /** Workers. 0 does not wait. */
  registerTimeoutMs: { default: Number.POSITIVE_INFINITY, min: 0, max: Number.POSITIVE_INFINITY },
  /** Clients. */
  connectTimeoutMs: { default: 10_000, min: 1, max: HOUR_MS },
  /** Clients. */
  warmConnections: { default: 16, min: 0, max: 100_000 },
  /** Clients. 0 disables slow start. */
  slowStartMs: { default: 3_000, min: 0, max: HOUR_MS },
} as const;
