/** The steps of a migration from a real etcd to directors, as an operator takes them. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { Directors } from '../cli/directors.js';
import { type Outcome, Sandbox, until } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';
import { ETCD, startEtcd } from './real-etcd.js';
import { etcdctl, lacksEtcdctl, versionOf } from './up.js';

/** The reason why tests of a migration are skipped. */
export function lacksEtcd(): string | undefined {
  return versionOf(ETCD, '--version') === undefined ? 'etcd is missing: export $(.ci/tool etcd)' : lacksEtcdctl();
}

export class Migration {
  readonly sandbox = new Sandbox(FAILOVER_TIMEOUTS);
  /** The file that {@link save} writes, and the database of the etcd. */
  readonly snapshot = join(this.sandbox.dir, 'etcd.db');
  readonly database = join(this.sandbox.dir, 'etcd/member/snap/db');
  /** `HOST:PORT` of the etcd, and of the directors by their ids. */
  source = '';
  readonly targets = new Map<string, string>();
  private etcd: ChildProcess | undefined;
  private directors: Directors | undefined;

  async startEtcd(): Promise<void> {
    const started = await startEtcd(join(this.sandbox.dir, 'etcd'));
    [this.etcd, this.source] = [started.process, started.endpoint];
    await until(async () => (await etcdctl([this.source], ['get', 'a']).catch(() => undefined)) !== undefined);
  }

  async save(): Promise<void> {
    await etcdctl([this.source], [...PATIENT, 'snapshot', 'save', this.snapshot]);
  }

  async stopEtcd(): Promise<void> {
    await stop(this.etcd, 'SIGTERM');
  }

  /** Restores the file for each director, and starts them. Returns the outcome of one restore. */
  async startDirectors(file: string, ids: readonly string[], ...flags: readonly string[]): Promise<Outcome> {
    const directors = await Directors.prepare(ids, this.sandbox);
    this.directors = directors;
    const outcomes = await Promise.all(
      ids.map((id) => this.sandbox.run(['restore', file, '--data', directors.data(id)])),
    );
    for (const { code, stderr } of outcomes) if (code !== 0) throw new Error(stderr);
    const start = async (id: string): Promise<void> => {
      const [port] = await freePorts('127.0.0.1', 1);
      this.targets.set(id, `127.0.0.1:${port}`);
      await directors.start(id, ...directors.peers(), '--etcd', `127.0.0.1:${port}`, '--no-auto-compact', ...flags);
    };
    await Promise.all(ids.map(start));
    return outcomes[0]!;
  }

  async killLeader(): Promise<void> {
    const directors = this.directors!;
    let leader: string | undefined;
    await until(async () => {
      leader = (await directors.led())?.leader ?? undefined;
      return leader !== undefined;
    });
    await directors.kill(leader!);
    if (directors.running.size !== this.targets.size - 1) throw new Error(`${leader} is no director`);
  }

  async close(): Promise<void> {
    await stop(this.etcd, 'SIGKILL');
    await this.directors?.close();
    await this.sandbox.clean();
  }
}

export async function stop(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  child.kill(signal);
  await once(child, 'exit');
}

/** Flags that make `etcdctl` tolerate a busy machine. */
export const PATIENT = ['--dial-timeout=60s', '--command-timeout=60s'];
