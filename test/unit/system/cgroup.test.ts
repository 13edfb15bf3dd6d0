import { expect } from 'chai';
import { cgroupCores, cgroupMemoryBytes, type ReadFile } from '../../../src/system/cgroup.js';

const NONE = Number.POSITIVE_INFINITY;
const V1_UNLIMITED = '9223372036854771712';

interface MockMount {
  readonly at: string;
  readonly root?: string;
  /** Those of a v1 hierarchy. Without them, the mount is of v2. */
  readonly controllers?: string;
  readonly isCovered?: boolean;
}

function system(groups: string, mounts: readonly MockMount[], limits: Record<string, string | number>): ReadFile {
  const files = new Map(Object.entries(limits));
  const lines = ['22 1 8:1 / / rw - ext4 /dev/sda1 rw'];
  for (const { at, root = '/', controllers, isCovered } of mounts) {
    const filesystem = controllers === undefined ? 'cgroup2 cgroup2 rw' : `cgroup cgroup rw,${controllers}`;
    lines.push(`36 22 0:32 ${root} ${at.replaceAll(' ', '\\040')} rw,relatime shared:9 - ${filesystem}`);
    if (!isCovered) files.set(`${at}/${controllers === undefined ? 'cgroup.stat' : 'notify_on_release'}`, 0);
  }
  files.set('/proc/self/cgroup', groups).set('/proc/self/mountinfo', lines.join('\n'));
  return (path) => (files.has(path) ? `${files.get(path)}\n` : '');
}

describe('the memory limit of a cgroup', () => {
  const limitOf = (...setup: Parameters<typeof system>): number => cgroupMemoryBytes(system(...setup));
  const v2 = { at: '/cg' };
  const v1 = { at: '/mem', controllers: 'memory' };

  it('is infinite without cgroups or limits', () => {
    expect(cgroupMemoryBytes(() => '')).to.equal(NONE);
    expect(limitOf('0::/a', [v2], { '/cg/a/memory.max': 'max', '/cg/a/memory.high': 'max' })).to.equal(NONE);
    expect(limitOf('4:memory:/a', [v1], { '/mem/a/memory.limit_in_bytes': V1_UNLIMITED })).to.equal(NONE);
  });

  it('is the lowest memory.max or memory.high of the cgroup and its ancestors', () => {
    const others = { '/cg/a/b/memory.max': 900, '/cg/a/memory.max': 800, '/cg/a/sibling/memory.max': 1 };
    for (const directory of ['/cg', '/cg/a', '/cg/a/b']) {
      for (const file of [`${directory}/memory.max`, `${directory}/memory.high`]) {
        expect(limitOf('0::/a/b', [v2], { ...others, [file]: 100 }), file).to.equal(100);
      }
    }
  });

  it('skips unreadable and malformed files', () => {
    expect(limitOf('junk\n0::/a/b/c', [v2], { '/cg/a/b/memory.max': 'junk', '/cg/a/memory.max': 100 })).to.equal(100);
  });

  it('is found in a container with a cgroup namespace', () => {
    expect(limitOf('0::/', [v2], { '/cg/memory.max': 100 })).to.equal(100);
  });

  it('is found in a container without a cgroup namespace', () => {
    const mounts = [v2, { ...v2, root: '/docker/x' }];
    const files = { '/cg/memory.max': 200, '/cg/app/memory.max': 100, '/cg/docker/memory.max': 1 };
    expect(limitOf('0::/docker/x', mounts, files)).to.equal(200);
    expect(limitOf('0::/docker/x/app', mounts, files)).to.equal(100);
  });

  it('is not taken from a mount that does not contain the process', () => {
    const files = { '/cg/memory.max': 100 };
    expect(limitOf('0::/../other', [v2], files)).to.equal(NONE);
    expect(limitOf('0::/docker/xy', [{ ...v2, root: '/docker/x' }], files)).to.equal(NONE);
  });

  it("is the kernel's effective limit in v1, which includes hidden ancestors", () => {
    const stat = 'cache 5\nhierarchical_memory_limit 100\nhierarchical_memsw_limit 300';
    const files = { '/mem/memory.stat': stat, '/mem/memory.limit_in_bytes': V1_UNLIMITED };
    expect(limitOf('4:memory:/pod/x', [{ ...v1, root: '/pod/x' }], files)).to.equal(100);
  });

  it('ignores a v1 parent that does not account for its children', () => {
    const files = { '/mem/a/b/memory.stat': 'hierarchical_memory_limit 900', '/mem/a/memory.limit_in_bytes': 100 };
    expect(limitOf('4:memory:/a/b', [v1], files)).to.equal(900);
  });

  it('comes from the hierarchy that has the controller on a hybrid system', () => {
    const files = { '/mem/a/memory.limit_in_bytes': 200, '/cg/c/memory.max': 100 };
    expect(limitOf('4:memory:/a/b\n0::/c', [v1, v2], files)).to.equal(200);
    expect(limitOf('1:name=systemd:/a/b\n0::/c', [v2], files)).to.equal(100);
  });

  it('is found under paths with spaces, colons and backslashes', () => {
    const mount = { at: '/my groups', root: '/a\\134x2db' };
    expect(limitOf('0::/a\\x2db/c:d', [mount], { '/my groups/c:d/memory.max': 100 })).to.equal(100);
  });

  it('is read at the usual mount point if no accessible mount is listed', () => {
    const files = { '/sys/fs/cgroup/a/memory.max': 100, '/sys/fs/cgroup/memory/memory.limit_in_bytes': 200 };
    expect(limitOf('0::/a/b', [{ ...v2, isCovered: true }], files)).to.equal(100);
    expect(limitOf('4:memory:/docker/x', [], files)).to.equal(200);
  });
});

describe('the CPU limit of a cgroup', () => {
  it('is found below the cgroup of a container without a cgroup namespace', () => {
    const files = { '/cg/cpu.max': '400000 100000', '/cg/app/cpu.max': '150000 100000' };
    expect(cgroupCores(system('0::/docker/x/app', [{ at: '/cg', root: '/docker/x' }], files))).to.equal(1.5);
  });

  it('is found wherever a v1 hierarchy with several controllers is mounted', () => {
    const mounts = [{ at: '/both', controllers: 'cpu,cpuacct' }];
    const files = { '/both/a/cpu.cfs_quota_us': 200_000, '/both/a/cpu.cfs_period_us': 100_000 };
    expect(cgroupCores(system('3:cpuset:/\n2:cpu,cpuacct:/a/b', mounts, files))).to.equal(2);
  });
});
