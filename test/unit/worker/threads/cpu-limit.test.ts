import { expect } from 'chai';
import { usableCores } from '../../../../src/worker/threads/cpu-limit.js';

describe('the default number of threads', () => {
  const coresWith = (groups: string, files: Record<string, string>, cores = 64): number =>
    usableCores(cores, (path) =>
      path === '/proc/self/cgroup' ? groups : (files[path.replace('/sys/fs/cgroup', '')] ?? ''),
    );

  it('is the number of cores without a limit', () => {
    expect(coresWith('', {})).to.equal(64);
    expect(coresWith('0::/\n', { '/cpu.max': 'max 100000\n' })).to.equal(64);
    expect(coresWith('0::/\n', { '/cpu.max': '9900000 100000\n' })).to.equal(64);
  });

  it('is the CPU limit of the container, rounded up', () => {
    expect(coresWith('0::/\n', { '/cpu.max': '250000 100000\n' })).to.equal(3);
    expect(coresWith('0::/\n', { '/cpu.max': '10000 100000\n' })).to.equal(1);
  });

  it('is rounded up although Node.js has rounded the limit down', () => {
    expect(coresWith('0::/\n', { '/cpu.max': '150000 100000\n' }, 1)).to.equal(2);
  });

  it('follows the smallest limit above the process', () => {
    const files = {
      '/pod/app/cpu.max': 'max 100000\n',
      '/pod/cpu.max': '200000 100000\n',
      '/cpu.max': '800000 100000\n',
    };
    expect(coresWith('0::/pod/app\n', files)).to.equal(2);
  });

  it('reads cgroups v1, where a container sees its own group as the root', () => {
    const groups = '5:memory:/docker/a\n4:cpu,cpuacct:/docker/a\n';
    const period = { '/cpu/cpu.cfs_period_us': '100000\n' };
    expect(coresWith(groups, { ...period, '/cpu/cpu.cfs_quota_us': '400000\n' })).to.equal(4);
    expect(coresWith(groups, { ...period, '/cpu/cpu.cfs_quota_us': '-1\n' })).to.equal(64);
  });
});
