import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { posix } from 'node:path';

/**
 * The number of cores that the process can keep busy: those that it may run on, or the CPU limit of its container or
 * service, rounded up. In Node.js 20, `availableParallelism` ignores that limit.
 *
 * @param read returns the text of a file, or an empty string if it is missing
 */
export function usableCores(cores = availableParallelism(), read: (path: string) => string = readOrEmpty): number {
  const limits = read('/proc/self/cgroup')
    .split('\n')
    .flatMap((line) => {
      const [, controllers, group] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
      if (controllers === undefined || group === undefined) return [];
      if (controllers === '') return ancestors(group).map((path) => ratio(read(`${ROOT}${path}/cpu.max`)));
      if (!controllers.split(',').includes('cpu')) return [];
      // cgroup v1 keeps the quota and the period in separate files.
      const file = (path: string, name: string) => read(`${ROOT}/cpu${path}/cpu.cfs_${name}_us`).trim();
      return ancestors(group).map((path) => ratio(`${file(path, 'quota')} ${file(path, 'period')}`));
    });
  return Math.ceil(Math.min(cores, ...limits));
}

/** A cgroup and its ancestors, whose limits also apply. The root is the empty string. */
function ancestors(group: string): string[] {
  return group === '/' ? [''] : [group, ...ancestors(posix.dirname(group))];
}

/** Parses `QUOTA PERIOD`. A quota of `max` or -1 means no limit. */
function ratio(text: string): number {
  const [quota = 0, period = 0] = text.split(' ').map(Number);
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY;
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

const ROOT = '/sys/fs/cgroup';
