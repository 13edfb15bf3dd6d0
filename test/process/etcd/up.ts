/** `flotilla up --directors 3 --etcd` as users start it, and `etcdctl` as they use it. */
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { EtcdClient } from '../../integration/etcd/etcd-client.js';
import { Sandbox, type Started, until } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';

/** Built by `.ci/tool etcd`. */
export const ETCDCTL = process.env.ETCDCTL ?? 'etcdctl';

/** Returns the version output of the command, or `undefined` if it does not exist. */
export function versionOf(command: string, ...args: readonly string[]): string | undefined {
  try {
    return execFileSync(command, args, { stdio: ['ignore', 'pipe', 'ignore'], env: environment() }).toString();
  } catch {
    return undefined;
  }
}

/** The reason why tests with `etcdctl` are skipped. */
export function lacksEtcdctl(): string | undefined {
  if (versionOf(ETCDCTL, 'version') !== undefined) return undefined;
  return 'etcdctl is missing: export $(.ci/tool etcd)';
}

/** Runs `etcdctl` with the given endpoints and returns what it prints. @throws Error with what it has printed */
export async function etcdctl(
  endpoints: readonly string[],
  args: readonly string[],
  { input = '', cwd }: { readonly input?: string; readonly cwd?: string } = {},
): Promise<string> {
  const all = ['--endpoints', endpoints.join(','), ...args];
  const running = promisify(execFile)(ETCDCTL, all, { env: environment(), cwd, maxBuffer: OUTPUT_BYTES_MAX });
  running.child.stdin?.end(input);
  const { stdout } = await running;
  return stdout.trim();
}

/** Starts a long-running `etcdctl`. `output` returns its output so far. */
export function startEtcdctl(endpoints: readonly string[], ...args: readonly string[]) {
  const child = spawn(ETCDCTL, ['--endpoints', endpoints.join(','), ...args], { env: environment() });
  let printed = '';
  child.stdout.on('data', (text) => {
    printed += text;
  });
  const end = async (): Promise<void> => {
    const ended = once(child, 'close');
    if (child.exitCode === null && child.signalCode === null && child.kill('SIGINT')) await ended;
  };
  return { output: () => printed, end };
}

/** Three directors that serve etcd clients. */
export class EtcdUp {
  readonly sandbox = new Sandbox(FAILOVER_TIMEOUTS);
  endpoints: readonly string[] = [];
  private up: Started | undefined;

  async start(): Promise<void> {
    const [port = 0] = await freePorts('127.0.0.1', 1);
    const flags = ['--directors', '3', '--workers', '0', '--listen', '127.0.0.1:0'];
    this.up = this.sandbox.start(['up', ...flags, '--etcd', `127.0.0.1:${port}`]);
    await this.up.sees(/ready role=cluster/);
    this.endpoints = [0, 1, 2].map((index) => `127.0.0.1:${port + index}`);
  }

  async etcdctl(
    args: readonly string[],
    {
      endpoints = this.endpoints,
      input = '',
    }: { readonly endpoints?: readonly string[]; readonly input?: string } = {},
  ): Promise<string> {
    return await etcdctl(endpoints, args, { input, cwd: this.sandbox.dir });
  }

  /** The id of the leader. */
  async leader(): Promise<string> {
    const client = new EtcdClient(this.endpoints[0] ?? '');
    try {
      const { leader } = await client.call<{ leader: number }>('Maintenance.Status', {}, 5_000);
      const { members } = await client.call<{ members: { ID: number; name: string }[] }>(
        'Cluster.MemberList',
        {},
        5_000,
      );
      return members.find(({ ID }) => ID === leader)?.name ?? '';
    } finally {
      client.close();
    }
  }

  /** Kills the leader. Resolves when `up` has restarted it. */
  async killLeader(onKilled?: () => void): Promise<void> {
    const leader = await this.leader();
    const starts = (): number => this.up?.stdout.split(`ready role=director id=${leader} `).length ?? 0;
    const before = starts();
    const pids = execFileSync('ps', ['-o', 'pid=,args=', '--ppid', String(this.up?.child.pid)]).toString();
    const pid = new RegExp(`^ *(\\d+) .* director --id ${leader} `, 'm').exec(pids)?.[1];
    process.kill(Number(pid), 'SIGKILL');
    onKilled?.();
    await until(() => starts() > before);
  }

  async close(): Promise<void> {
    await this.sandbox.clean();
  }
}

const OUTPUT_BYTES_MAX = 64 * 2 ** 20;

function environment(): NodeJS.ProcessEnv {
  return { ...process.env, ETCDCTL_API: '3' };
}
