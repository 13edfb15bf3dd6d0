import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

/** Returns the text of a file, or an empty string if it is missing or unreadable. */
export type ReadFile = (path: string) => string;

/** The lowest memory limit of the process's cgroup and its ancestors, in bytes; `Infinity` if none is known. */
export function cgroupMemoryBytes(read: ReadFile = readOrEmpty): number {
  const group = findCgroup('memory', read);
  if (group === undefined) return UNLIMITED;
  const lowestOf = (file: string): number =>
    Math.min(...group.directories.map((directory) => parseLimit(read(`${directory}/${file}`))));
  // Above `memory.high`, the kernel throttles a process so much that it cannot serve.
  if (group.version === 2) return Math.min(lowestOf('memory.max'), lowestOf('memory.high'));
  // The kernel's own result includes ancestors that a container cannot see, and honours `memory.use_hierarchy`.
  const effective = /^hierarchical_memory_limit (\d+)$/m.exec(read(`${group.directories[0]}/memory.stat`))?.[1];
  return effective === undefined ? lowestOf('memory.limit_in_bytes') : parseLimit(effective);
}

/** The lowest CPU limit of the process's cgroup and its ancestors, in cores; `Infinity` if none is known. */
export function cgroupCores(read: ReadFile = readOrEmpty): number {
  const group = findCgroup('cpu', read);
  if (group === undefined) return UNLIMITED;
  const limits = group.directories.map((directory) => {
    const [quota = '', period = ''] =
      group.version === 2
        ? read(`${directory}/cpu.max`).split(' ')
        : [read(`${directory}/cpu.cfs_quota_us`), read(`${directory}/cpu.cfs_period_us`)];
    return Number(period) > 0 ? parseLimit(quota) / Number(period) : UNLIMITED;
  });
  return Math.min(...limits);
}

type Controller = 'memory' | 'cpu';

interface Cgroup {
  readonly version: 1 | 2;
  /** The directories of the cgroup and of its visible ancestors, innermost first. */
  readonly directories: readonly string[];
}

interface Mount {
  /** The cgroup that appears at the mount point. In a container without a cgroup namespace, it is the container's. */
  readonly root: string;
  readonly mountPoint: string;
}

function findCgroup(controller: Controller, read: ReadFile): Cgroup | undefined {
  const memberships = read('/proc/self/cgroup')
    .split('\n')
    .flatMap((line) => {
      const [, controllers, path] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
      return controllers === undefined || path === undefined ? [] : [{ controllers, path }];
    });
  // A hybrid system has both versions. A controller belongs to v2 only if no v1 hierarchy has it.
  const inV1 = memberships.find(({ controllers }) => controllers.split(',').includes(controller));
  const membership = inV1 ?? memberships.find(({ controllers }) => controllers === '');
  if (membership === undefined) return undefined;
  const version = inV1 === undefined ? 2 : 1;
  const usualMount = {
    root: '/',
    mountPoint: version === 2 ? USUAL_MOUNT_POINT : `${USUAL_MOUNT_POINT}/${controller}`,
  };
  const mounts = mountsOf(controller, version, read);
  const directories = (mounts.length > 0 ? mounts : [usualMount]).flatMap((mount) =>
    directoriesOf(membership.path, mount),
  );
  return directories.length === 0 ? undefined : { version, directories };
}

/** The accessible mounts of the controller's hierarchy. See proc_pid_mountinfo(5) for the format. */
function mountsOf(controller: Controller, version: Cgroup['version'], read: ReadFile): Mount[] {
  // A later mount hides an earlier one at the same mount point.
  const mounts = new Map<string, Mount>();
  for (const line of read('/proc/self/mountinfo').split('\n')) {
    const [mountFields = '', filesystemFields = ''] = line.split(' - ');
    const [type, , options = ''] = filesystemFields.split(' ');
    const matches = version === 2 ? type === 'cgroup2' : type === 'cgroup' && options.split(',').includes(controller);
    if (!matches) continue;
    const [root = '', mountPoint = ''] = mountFields.split(' ').slice(3, 5).map(unescapePath);
    mounts.set(mountPoint, { root, mountPoint });
  }
  // A mount also stays listed when another filesystem covers it. Every cgroup has this file.
  const marker = version === 2 ? 'cgroup.stat' : 'notify_on_release';
  return [...mounts.values()].filter(({ mountPoint }) => read(`${mountPoint}/${marker}`) !== '');
}

/** None if the cgroup is outside the mount, whose limits then do not apply to it. */
function directoriesOf(path: string, { root, mountPoint }: Mount): string[] {
  if (path === root) return [mountPoint];
  const prefix = root === '/' ? root : `${root}/`;
  const relative = path.slice(prefix.length);
  if (!path.startsWith(prefix) || relative.split('/').includes('..')) return [];
  return [`${mountPoint}/${relative}`, ...directoriesOf(posix.dirname(path), { root, mountPoint })];
}

/** The kernel writes whitespace and backslashes in octal. */
function unescapePath(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

/** No limit is written as `max`, -1 or a number close to 2^63. */
function parseLimit(text: string): number {
  const limit = Number(text);
  return Number.isSafeInteger(limit) && limit > 0 ? limit : UNLIMITED;
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

const UNLIMITED = Number.POSITIVE_INFINITY;
const USUAL_MOUNT_POINT = '/sys/fs/cgroup';
