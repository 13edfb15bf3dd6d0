import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { freeTcpPorts } from '../raft/free-port.js';
import type { RaftCluster, RaftSystem } from '../raft/types.js';
import { type EtcdTarget, findLeader } from './client.js';
import { GrpcConnection } from './grpc-connection.js';
import { currentEtcd, type EtcdProgram, firstLine, installedEtcd } from './programs.js';

export const etcdSystem = systemOf(installedEtcd);
export const currentEtcdSystem = systemOf(currentEtcd);

/** Runs three local members of etcd with default options, which sync every write to disk. */
function systemOf(find: EtcdProgram): RaftSystem {
  return {
    missing: (report = () => undefined) => {
      try {
        const program = find(report);
        const version = firstLine(program, '--version');
        if (version === undefined) return `${program} does not run`;
        report(`${program} is ${version}`);
        return undefined;
      } catch (error) {
        return error instanceof Error ? error.message : String(error);
      }
    },
    start: (dir) =>
      EtcdCluster.start(
        find(() => undefined),
        dir,
      ),
  };
}

class EtcdCluster implements RaftCluster {
  readonly electionTimeoutMs = 1_000;
  private readonly program: string;
  private readonly dir: string;
  private readonly clientPorts: readonly number[];
  private readonly peerPorts: readonly number[];
  private readonly members: (ChildProcess | undefined)[] = [];

  private constructor(program: string, dir: string, ports: readonly number[]) {
    this.program = program;
    this.dir = dir;
    this.clientPorts = ports.slice(0, MEMBERS);
    this.peerPorts = ports.slice(MEMBERS);
  }

  static async start(program: string, dir: string): Promise<EtcdCluster> {
    const cluster = new EtcdCluster(program, dir, await freeTcpPorts(2 * MEMBERS));
    for (let member = 0; member < MEMBERS; member++) cluster.spawnMember(member);
    try {
      await cluster.settled();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  get target(): EtcdTarget {
    return { ports: this.clientPorts };
  }

  pids(): readonly number[] {
    return this.members.map((member) => member?.pid ?? 0);
  }

  async settled(): Promise<number> {
    const deadlineMs = performance.now() + SETTLE_MS;
    for (;;) {
      try {
        return await this.leader();
      } catch (error) {
        if (performance.now() > deadlineMs) throw new Error(`etcd did not become ready: ${String(error)}`);
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    }
  }

  async restart(member: number): Promise<void> {
    const old = this.members[member];
    if (old !== undefined && !hasEnded(old)) await once(old, 'exit');
    this.spawnMember(member);
  }

  async stop(): Promise<void> {
    await Promise.all(
      this.members.map(async (member) => {
        if (member === undefined || hasEnded(member)) return;
        const exited = once(member, 'exit');
        member.kill('SIGKILL');
        await exited;
      }),
    );
  }

  private async leader(): Promise<number> {
    const opened: GrpcConnection[] = [];
    try {
      for (const port of this.clientPorts) opened.push(await GrpcConnection.connect(port));
      return await findLeader(opened);
    } finally {
      for (const connection of opened) connection.close();
    }
  }

  private spawnMember(member: number): void {
    const peerUrl = (index: number) => `http://127.0.0.1:${this.peerPorts[index]}`;
    const clientUrl = `http://127.0.0.1:${this.clientPorts[member]}`;
    const all = this.peerPorts.map((_, index) => `m${index}=${peerUrl(index)}`).join(',');
    const flags = {
      name: `m${member}`,
      'data-dir': join(this.dir, `m${member}`),
      'listen-peer-urls': peerUrl(member),
      'initial-advertise-peer-urls': peerUrl(member),
      'listen-client-urls': clientUrl,
      'advertise-client-urls': clientUrl,
      'initial-cluster': all,
      'initial-cluster-token': 'bench',
      'log-level': 'error',
    };
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const started = spawn(this.program, args, { stdio: 'ignore' });
    this.members[member] = started;
    running.add(started);
    started.once('exit', () => running.delete(started));
  }
}

/** The running members, which are killed when this process exits. */
const running = new Set<ChildProcess>();
process.once('exit', () => {
  for (const member of running) member.kill('SIGKILL');
});

function hasEnded(member: ChildProcess): boolean {
  return member.exitCode !== null || member.signalCode !== null;
}

const MEMBERS = 3;
const SETTLE_MS = 30_000;
