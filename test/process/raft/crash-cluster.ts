import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { DevelopmentCa } from '../../../src/entries/certs.js';
import type { DirectorOptions } from '../../../src/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import type { Question } from './director-process.js';

/** Directors in separate processes, on real files, that can be killed and restarted. */
export class CrashCluster {
  readonly ids: readonly string[];
  private readonly options: ReadonlyMap<string, DirectorOptions>;
  private readonly running = new Map<string, ChildProcess>();

  private constructor(options: ReadonlyMap<string, DirectorOptions>) {
    this.ids = [...options.keys()];
    this.options = options;
  }

  static async start(size: number): Promise<CrashCluster> {
    const dir = temporaryDirectory();
    const ca = await DevelopmentCa.ephemeral();
    const tls = async (id: string) => {
      const { certPem, keyPem } = await ca.issue({ role: 'director', id });
      return { ca: ca.certPem, cert: certPem, key: keyPem };
    };
    const ports = await freePorts('127.0.0.1', size);
    const peers = Object.fromEntries(ports.map((port, index) => [`d${index + 1}`, `127.0.0.1:${port}`]));
    const options = new Map<string, DirectorOptions>();
    for (const [id, listen] of Object.entries(peers)) {
      options.set(id, { id, listen, peers, dataDir: join(dir, id), tls: await tls(id), raft: RAFT });
    }
    const cluster = new CrashCluster(options);
    await Promise.all(cluster.ids.map((id) => cluster.startDirector(id)));
    return cluster;
  }

  /** Resolves when it is ready or has been killed. `groups` are the ids of user groups. */
  async startDirector(id: string, groups: readonly number[] = []): Promise<void> {
    const fromBuild = import.meta.url.endsWith('.js');
    const file = new URL(fromBuild ? './director-process.js' : './director-process.ts', import.meta.url);
    const child = fork(file, [JSON.stringify(this.options.get(id)), JSON.stringify(groups)], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    this.running.set(id, child);
    const [said] = await Promise.race([once(child, 'message'), once(child, 'exit')]);
    if (said !== 'ready' && this.running.get(id) === child) throw new Error(`${id} ended instead of starting: ${said}`);
  }

  /** SIGKILL; resolves when the process is gone. */
  async kill(id: string): Promise<void> {
    const child = this.running.get(id);
    if (child === undefined) return;
    this.running.delete(id);
    if (hasExited(child)) return;
    const gone = once(child, 'exit');
    child.kill('SIGKILL');
    await gone;
  }

  /** Throws if a director has exited without being killed. A wait for it would otherwise end at the test's timeout. */
  expectNoExit(): void {
    for (const [id, child] of this.running)
      if (hasExited(child)) throw new Error(`${id} has exited without being killed`);
  }

  /** Commits `text` to a user group through `id`, once the group runs there. Returns the error, or `undefined`. */
  async propose(id: string, group: number, text: string): Promise<string | undefined> {
    return (await this.ask(id, { type: 'propose', group, text })) as string | undefined;
  }

  /** The state of a user group, read linearizably. */
  async items(id: string, group: number): Promise<readonly string[]> {
    return (await this.ask(id, { type: 'items', group })) as readonly string[];
  }

  /** A director's progress with a group, read from its files, so this also works while it is down. */
  beginningOf(id: string, group: number): 'nothing' | 'stores' | 'member' {
    const dataDir = this.options.get(id)?.dataDir ?? '';
    const record = JSON.parse(readFileSync(join(dataDir, 'node.json'), 'utf8'));
    if (record.cluster.members[group] !== undefined) return 'member';
    return existsSync(join(dataDir, 'groups', String(group))) ? 'stores' : 'nothing';
  }

  async close(): Promise<void> {
    await Promise.all([...this.running.keys()].map((id) => this.kill(id)));
  }

  private async ask(id: string, question: Question): Promise<unknown> {
    const child = this.running.get(id);
    if (child === undefined) throw new Error(`${id} does not run`);
    this.expectNoExit();
    const answer = once(child, 'message');
    child.send(question);
    const answered = new AbortController();
    const [reply] = await Promise.race([answer, once(child, 'exit', answered)]).finally(() => answered.abort());
    this.expectNoExit();
    return (reply as { readonly said: unknown }).said;
  }
}

function hasExited(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

/** Snapshots and compaction are exercised too. */
const RAFT = { electionTimeoutMs: 300, heartbeatIntervalMs: 60, snapshot: { logEntries: 300, keepEntries: 50 } };
