/** Parsers for flag values. Their errors name the allowed values; commander adds the flag and the given value. */
import { InvalidArgumentError } from 'commander';
import {
  type FlotillaError,
  formatAddress,
  LIMITS,
  nodeId,
  parseAddress,
  parseDuration,
  parseNumber,
  parseSize,
  SIZE_FORMS,
} from '../../base/index.js';
import { parseFilter } from '../../client/index.js';

/** An integer from `min` to `max`. */
export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
    if (!(value >= min && value <= max)) throw allowed(`an integer from ${min} to ${max}`);
    return value;
  };
}

/** A number above 0, up to `max`; it may have a fraction. */
export function positiveNumber(max: number): (text: string) => number {
  return (text) => {
    const value = /^\d{1,15}(?:\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
    if (!(value > 0 && value <= max)) throw allowed(`a number above 0, up to ${max}`);
    return value;
  };
}

/** The loads of `flotilla loadtest --sweep`, in ascending order. */
export interface SweepLoads {
  readonly unit: 'timesCapacity' | 'callsPerSecond';
  readonly values: readonly number[];
}

/** `0.5x,3x` or `100,600`. */
export function sweepLoads(text: string): SweepLoads {
  const loads = text.split(',').map((load) => load.trim());
  const areMultiples = loads.every((load) => load.endsWith('x'));
  const values = withAllowedValues(
    () =>
      loads.map((load) => (areMultiples ? positiveNumber(100)(load.slice(0, -1)) : positiveNumber(1_000_000)(load))),
    'either multiples of the capacity up to 100x, such as 0.5x,1.5x,3x, or calls per second up to 1000000, such as 100,300,600',
  );
  if (values.some((value, index) => value <= (values[index - 1] ?? 0))) throw allowed('loads in ascending order');
  return { unit: areMultiples ? 'timesCapacity' : 'callsPerSecond', values };
}

/**
 * A duration from `min` to `max` in `unit`, which also applies to a plain number. Forms such as `30s` and `1m30s` are
 * always accepted. With `zero`, 0 is allowed too.
 */
export function duration(unit: keyof typeof UNIT_MS, min: number, max: number, zero?: 'off'): (text: string) => number {
  return (text) => {
    const plain = parseNumber(text);
    const value = Number.isNaN(plain) ? parseDuration(text) / UNIT_MS[unit] : plain;
    if ((value === 0 && zero !== undefined) || (value >= min && value <= max)) {
      return unit === 'milliseconds' ? Math.round(value) : value;
    }
    const range = `${unit} from ${min} to ${max}, or a duration such as 30s or 1m30s`;
    throw allowed(zero === undefined ? range : `0 (${zero}), ${range}`);
  };
}

/** Bytes from `min` to `max`, such as `4096`, `64KiB` or `8MB`. */
export function size(min = 0, max = Number.MAX_SAFE_INTEGER): (text: string) => number {
  return (text) => {
    const bytes = parseSize(text);
    if (Number.isNaN(bytes)) throw allowed(SIZE_FORMS);
    if (bytes < min || bytes > max) throw allowed(`from ${min} to ${max} bytes`);
    return bytes;
  };
}

/** Parses a duration with a unit, such as `30s` or `6h`, into milliseconds. Option validation checks the range. */
export function durationWithUnit(text: string): number {
  const durationMs = parseDuration(text);
  if (Number.isNaN(durationMs) || parseNumber(text) > 0) throw allowed('a duration such as 30s, 1h30m or 30d');
  return durationMs;
}

export function address(text: string): string {
  return formatAddress(withAllowedValues(() => parseAddress(text), 'HOST:PORT, such as 127.0.0.1:7401 or [::1]:7401'));
}

/** An address to connect to: its port must not be 0. */
export function reachableAddress(text: string): string {
  const formatted = address(text);
  if (formatted.endsWith(':0')) throw allowed('HOST:PORT with a port from 1 to 65535');
  return formatted;
}

export function addressList(text: string): string[] {
  return text.split(',').map((each) => reachableAddress(each.trim()));
}

/** `d1=HOST:PORT,d2=HOST:PORT`: at most 9 pairs, without duplicate ids or addresses. */
export function peerList(text: string): Record<string, string> {
  const pairs = text.split(',').map((pair): [string, string] => {
    const [, id, at] = /^\s*([^=]*?)\s*=\s*(.*?)\s*$/.exec(pair) ?? [];
    if (id === undefined || at === undefined) throw allowed('ID=HOST:PORT pairs, separated by commas');
    return [identifier(id), reachableAddress(at)];
  });
  if (pairs.length > LIMITS.bootstrapDirectorsMax) throw allowed(`at most ${LIMITS.bootstrapDirectorsMax} directors`);
  for (const column of [0, 1] as const) {
    if (new Set(pairs.map((pair) => pair[column])).size !== pairs.length) {
      throw allowed('each id and each address once');
    }
  }
  return Object.fromEntries(pairs);
}

/** `HOST:PORT`, or a port alone (`9100`, `:9100`), which means that port of 127.0.0.1. */
export function httpAddress(text: string): string {
  return address(/^:?\d+$/.test(text) ? `127.0.0.1:${text.replace(':', '')}` : text);
}

/** Like {@link httpAddress}, with an optional `http://` or `https://` prefix. */
export function etcdAddress(text: string): string {
  const [scheme = ''] = /^https?:\/\//.exec(text) ?? [];
  return scheme + httpAddress(text.slice(scheme.length));
}

export function identifier(text: string): string {
  return withAllowedValues(() => nodeId(text), '1-64 characters of A-Z a-z 0-9 . _ - starting with a letter or digit');
}

/** An id with an optional `-*` suffix. */
export function workerIdentifier(text: string): string {
  identifier(text.replace(/-\*$/, ''));
  return text;
}

/** `admin,backup`, without duplicates. */
export function identifierList(text: string): string[] {
  const ids = text.split(',').map((id) => identifier(id.trim()));
  if (new Set(ids).size !== ids.length) throw allowed('each id once');
  return ids;
}

export function hostList(text: string): string[] {
  const hosts = text.split(',').map((host) => host.trim());
  if (hosts.includes('')) throw allowed('host names and IP addresses, separated by commas');
  return hosts;
}

/** `zone=a,role=worker`, without duplicate keys. */
export function tagList(text: string): Record<string, string> {
  const pairs = text.split(',').map((pair): [string, string] => {
    const [, key, value] = /^\s*([\w./:@+*-]{1,64})\s*=([^,]{0,256})$/.exec(pair) ?? [];
    if (key === undefined || value === undefined)
      throw allowed('KEY=VALUE pairs, separated by commas, such as zone=a,disk=ssd');
    return [key, value.trim()];
  });
  if (new Set(pairs.map(([key]) => key)).size !== pairs.length) throw allowed('each key once');
  return Object.fromEntries(pairs);
}

/** A worker filter. It is checked here, so that a mistake is reported before connecting. */
export function filter(text: string): string {
  try {
    parseFilter(text);
  } catch (error) {
    throw new InvalidArgumentError(
      `${(error as FlotillaError).message}. Allowed: key=value, key!=value, key in (a,b), key, !key`,
    );
  }
  return text;
}

export function oneOf(names: readonly string[]): (text: string) => string {
  return (text) => {
    const name = names.find((known) => known.toLowerCase() === text.trim().toLowerCase());
    if (name === undefined) throw allowed(names.join(', '));
    return name;
  };
}

/** Replaces the error of a parser by one that names the allowed values. */
function withAllowedValues<T>(read: () => T, what: string): T {
  try {
    return read();
  } catch {
    throw allowed(what);
  }
}

function allowed(what: string): InvalidArgumentError {
  return new InvalidArgumentError(`Allowed: ${what}.`);
}

const UNIT_MS = { milliseconds: 1, seconds: 1_000, days: 86_400_000 };

export const ETCD_HTTP_WRITES =
  'with --etcd: plain HTTP requests without a certificate, such as those of curl, may write too (default: they only read)';
