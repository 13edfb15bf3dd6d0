import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { BenchCertificates } from '../../harness/certificates.js';
import type { TlsMaterial } from '../types.js';
import { freeLowPorts } from './free-port.js';
import type { StoreTarget } from './go-client.js';
import type { RaftCluster, RaftSystem } from './types.js';

/** Another store, whose members are native programs. */
export interface PeerStore extends Pick<RaftSystem, 'reads' | 'startClient'> {
  readonly program: string;
  readonly electionTimeoutMs: number;
  argumentsOf(member: PeerMember, all: readonly PeerMember[]): readonly string[] | Promise<readonly string[]>;
}

export interface PeerMember {
  readonly name: string;
  /** A path for its data. Paths that begin with it are free for other files. */
  readonly dir: string;
  readonly clientPort: number;
  readonly peerPort: number;
  readonly httpPort: number;
  /** The paths of its certificate files. */
  readonly tls: TlsMaterial;
}

/** Runs three local members of the store, with mutual TLS on all connections. */
export function peerSystem(store: PeerStore): RaftSystem {
  return { reads: store.reads, startClient: store.startClient, start: (dir) => PeerCluster.start(store, dir) };
}

class PeerCluster implements RaftCluster {
  readonly target: StoreTarget;
  readonly electionTimeoutMs: number;
  private readonly store: PeerStore;
  private readonly members: readonly PeerMember[];
  private readonly processes: ChildProcess[] = [];

  private constructor(store: PeerStore, members: readonly PeerMember[], tls: TlsMaterial) {
    this.store = store;
    this.members = members;
    this.electionTimeoutMs = store.electionTimeoutMs;
    this.target = { ports: members.map(({ clientPort }) => clientPort), tls };
  }

  static async start(store: PeerStore, dir: string): Promise<PeerCluster> {
    const certificates = new BenchCertificates();
    const ports = await freeLowPorts(3 * NAMES.length);
    const members = NAMES.map(async (name): Promise<PeerMember> => {
      const [clientPort = 0, peerPort = 0, httpPort = 0] = ports.splice(0, 3);
      const own = join(dir, name);
      const material = await certificates.issue('director', name);
      const tls = { ca: `${own}-ca.pem`, cert: `${own}-cert.pem`, key: `${own}-key.pem` };
      for (const part of ['ca', 'cert', 'key'] as const) await writeFile(tls[part], material[part], { mode: 0o600 });
      return { name, dir: own, clientPort, peerPort, httpPort, tls };
    });
    const cluster = new PeerCluster(store, await Promise.all(members), await certificates.issue('client', 'c1'));
    try {
      for (const member of NAMES.keys()) await cluster.restart(member);
      await cluster.settled();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  pids(): readonly number[] {
    return this.processes.map(({ pid }) => pid ?? 0);
  }

  async settled(): Promise<number> {
    const client = this.store.startClient(`client of ${this.store.program}`, 0);
    const deadlineMs = performance.now() + SETTLE_MS;
    try {
      for (;;) {
        try {
          return await client.request<number>('connect', this.target);
        } catch (error) {
          if (performance.now() > deadlineMs) throw error;
          await setTimeout(100);
        }
      }
    } finally {
      await client.stop();
    }
  }

  async restart(index: number): Promise<void> {
    const [member, old] = [this.members[index], this.processes[index]];
    if (member === undefined) return;
    if (old !== undefined) await kill(old);
    const started = spawn(this.store.program, await this.store.argumentsOf(member, this.members), { stdio: 'ignore' });
    this.processes[index] = started;
    running.add(started);
    started.once('exit', () => running.delete(started));
  }

  async stop(): Promise<void> {
    await Promise.all(this.processes.map(kill));
  }
}

/** The running members, which are killed when this process exits. */
const running = new Set<ChildProcess>();
process.once('exit', () => {
  for (const member of running) member.kill('SIGKILL');
});

async function kill(member: ChildProcess): Promise<void> {
  if (!running.has(member)) return;
  const exited = once(member, 'exit');
  member.kill('SIGKILL');
  await exited;
}

const NAMES = ['m1', 'm2', 'm3'];
const SETTLE_MS = 30_000;
