import dns from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { FlotillaError } from '../base/index.js';

/**
 * Returns all IPv4 and IPv6 addresses of a name, in the order of the system resolver. Nothing is cached. Concurrent
 * callers share one lookup, because an unresponsive resolver blocks a thread of the libuv pool, which also writes
 * files.
 *
 * @throws FlotillaError `ADDRESS_UNREACHABLE`
 */
export function resolveHost(name: string): Promise<readonly string[]> {
  return lookups.getOrInsertComputed(name, () => lookUp(name).finally(() => lookups.delete(name)));
}

/** Whether this machine has an IPv6 address, even if only `::1`. */
export function hasIpv6(): boolean {
  try {
    return Object.values(networkInterfaces()).some((addresses) => addresses?.some(({ family }) => family === 'IPv6'));
  } catch {
    return false; // Some sandboxes forbid listing the interfaces.
  }
}

async function lookUp(name: string): Promise<readonly string[]> {
  try {
    return [...new Set((await dns.lookup(name, { all: true })).map(({ address }) => address))];
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const why = code === 'EAI_AGAIN' ? 'no DNS server answered' : code;
    const message = `name not found: ${JSON.stringify(name)} does not resolve (${why})`;
    throw new FlotillaError('ADDRESS_UNREACHABLE', message, { cause });
  }
}

const lookups = new Map<string, Promise<readonly string[]>>();
