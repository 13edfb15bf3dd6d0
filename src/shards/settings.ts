import { type Duration, FlotillaError, parseDuration, parseNumber } from '../base/index.js';
import type { Implementation } from '../rpc/index.js';
import type { AttachedImplementation, Attachment, WorkerHost } from '../worker/index.js';

/** What the ownership of a service's shards depends on. */
export interface ShardSettings {
  readonly name: string;
  /** What the shards hold, for messages and keys. */
  readonly subject: 'actors' | 'partitions';
  /** The prefix of the service's metadata keys. */
  readonly prefix: string;
  readonly permissions: readonly string[];
  readonly leaseMs: number;
  /** How long the worker may stop at a breakpoint, if it is configured for a debugger. */
  readonly breakpointMs: number | undefined;
  /** Whether `leaseMs` is long only to allow for a debugger. */
  readonly isEvictable: boolean;
}

/** The default, minimum and maximum of an option. */
type NumberRange = readonly [usual: number, min: number, max: number];

/**
 * @param title names the service in errors
 * @throws FlotillaError `OPTION_INVALID`
 */
export function shardSettings(
  { name, subject, title }: Pick<ShardSettings, 'name' | 'subject'> & { readonly title: string },
  { leaseMs }: { readonly leaseMs?: Duration | undefined },
  { toleratedPauseMs = 0 }: Partial<WorkerHost> = {},
): ShardSettings {
  const prefix = `flotilla/${subject}/${name}/`;
  const breakpointMs = toleratedPauseMs >= BREAKPOINT_MS_MIN ? toleratedPauseMs : undefined;
  return {
    name,
    subject,
    prefix,
    permissions: [...['read', 'write', 'watch'].map((verb) => `${verb}:${prefix}*`), `call:${name}.*`],
    leaseMs: readNumber(title, 'leaseMs', leaseMs ?? breakpointMs, LEASE_MS),
    breakpointMs,
    isEvictable: breakpointMs !== undefined && leaseMs === undefined,
  };
}

/** Reads a count, or a duration if the option's name ends with `Ms`. @throws FlotillaError `OPTION_INVALID` */
export function readNumber(
  title: string,
  option: string,
  given: Duration | undefined,
  [usual, min, max]: NumberRange,
): number {
  const isDuration = option.endsWith('Ms');
  const value = isDuration ? parseDuration(given ?? usual) : parseNumber(given ?? usual);
  if (value >= min && value <= max) return Math.ceil(value);
  const allowed = `${min}..${max}${isDuration ? " ms, or a duration such as '2s'" : ''}`;
  throw new FlotillaError('OPTION_INVALID', `${title}: option ${option} is ${String(given)}; allowed: ${allowed}`);
}

/** An implementation whose handlers exist only on a worker, which gets them from `attach`. */
export function attachedImplementation(
  { service, handlers }: Implementation,
  { subject, permissions }: ShardSettings,
  attach: (worker: WorkerHost) => Attachment,
): AttachedImplementation {
  const unattachedHandler = (): never => {
    throw new FlotillaError('SERVICE_INVALID', `${service.name} has ${subject}, which only a Worker can serve`);
  };
  return {
    service,
    handlers: Object.fromEntries(Object.keys(handlers).map((name) => [name, unattachedHandler])),
    rights: permissions,
    attach,
  };
}

const LEASE_MS = [5_000, 500, 600_000] as const;
/** A worker that may pause this long is configured for a debugger, as by the `development` preset. */
const BREAKPOINT_MS_MIN = 300_000;
