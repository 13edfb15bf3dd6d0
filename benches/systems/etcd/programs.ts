import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** Finds a program of etcd, and returns its path. `report` is told of work that takes long. @throws Error that says what to do */
export type EtcdProgram = (report: (text: string) => void) => string;

/** The `etcd` on PATH. That of Debian 12 is version 3.4. */
export const installedEtcd: EtcdProgram = () => {
  if (firstLine('etcd', '--version') !== undefined) return 'etcd';
  throw new Error('etcd is not on PATH; on Debian or Ubuntu: apt-get install etcd-server');
};

/** The program in the variable `ETCD`. Without it, Go builds the current release, which is kept for later runs. */
export const currentEtcd: EtcdProgram = (report) => {
  if (process.env.ETCD !== undefined) return process.env.ETCD;
  const cwd = resolve('node_modules', '.cache', 'flotilla-etcd');
  const program = join(cwd, 'etcd');
  if (existsSync(program)) return program;
  if (firstLine('go', 'version') === undefined) throw new Error('install Go, or name a program in the variable ETCD');
  report(`building the current etcd in ${cwd}, which takes some minutes; remove that folder to get a newer one`);
  mkdirSync(cwd, { recursive: true });
  const go = (...args: string[]) => execFileSync('go', args, { cwd, stdio: 'pipe' });
  if (!existsSync(join(cwd, 'go.mod'))) go('mod', 'init', 'bench');
  go('get', `${SERVER}@latest`);
  go('build', '-o', program, SERVER);
  return program;
};

/** The first line that a program prints; `undefined` when it does not run. */
export function firstLine(program: string, argument: string): string | undefined {
  try {
    return execFileSync(program, [argument], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).split('\n')[0];
  } catch {
    return undefined;
  }
}

const SERVER = 'go.etcd.io/etcd/server/v3';
