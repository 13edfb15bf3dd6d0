import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import os from 'node:os';

/** The lines above a table: machine, software and parameters of the run. */
export function runHeader(suite: string, parameters: string, datagrams: string): string {
  const cpus = os.cpus();
  const memoryGib = (os.totalmem() / 2 ** 30).toFixed(1);
  return [
    `flotilla bench ${suite}`,
    `machine   ${cpus[0]?.model.trim() ?? 'unknown CPU'}, ${cpus.length} cores, ${memoryGib} GiB, ${os.type()} ${os.release()} ${os.arch()}`,
    `software  Node.js ${process.version}, commit ${commit()}`,
    `run       ${parameters}`,
    `datagrams ${datagrams}`,
  ].join('\n');
}

/** Call it before a run. The result returns the line below the table, which shows what may have disturbed the run. */
export function watchMachine(): () => string {
  const load = `load      ${os.loadavg()[0]?.toFixed(2)} before the run`;
  const before = cpuTicks();
  return () => {
    const ticks = cpuTicks().map((count, i) => count - (before[i] ?? 0));
    const total = ticks.reduce((sum, count) => sum + count, 0);
    if (total === 0) return load;
    return `${load}; the host stole ${((100 * (ticks.at(-1) ?? 0)) / total).toFixed(1)} % of the CPU time`;
  };
}

/** The time of all cores by state, of which the last is `steal`. Empty without `/proc`. */
function cpuTicks(): number[] {
  return existsSync('/proc/stat') ? readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number) : [];
}

function commit(): string {
  try {
    const hash = git('rev-parse', '--short', 'HEAD');
    return git('status', '--porcelain', '--untracked-files=no') === '' ? hash : `${hash} (modified)`;
  } catch {
    return 'unknown';
  }
}

function git(...args: string[]): string {
  return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
}
