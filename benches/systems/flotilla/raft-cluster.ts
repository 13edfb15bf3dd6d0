import { join } from 'node:path';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import type { LoadOptions, LoadResult } from '../../harness/load.js';
import { ETCD_READS } from '../raft/etcd.js';
import { freeTcpPorts, freeUdpPorts } from '../raft/free-port.js';
import { goClient, type StoreTarget } from '../raft/go-client.js';
import type { RaftCluster, RaftJob, RaftSystem } from '../raft/types.js';
import type { TlsMaterial } from '../types.js';
import type { DirectorStart } from './raft-director-process.js';

/** Runs three directors with default options. Each is a process with a data directory. */
export const flotillaRaftSystem: RaftSystem = raftSystemWith(undefined);

/**
 * The same directors for etcd clients, which connect to them as to etcd.
 *
 * @throws Error with the reason for skipping them
 */
export async function gatewaySystem(): Promise<RaftSystem> {
  return {
    reads: ETCD_READS,
    start: async (dir) => await DirectorCluster.start(dir, await freeTcpPorts(MEMBERS)),
    startClient: await goClient('etcd'),
  };
}

/** Directors with these options, on the transport that `system` names. */
export function raftSystemWith(raft: DirectorStart['raft'], system = 'flotilla'): RaftSystem {
  return {
    reads: ['linearizable', 'lease', 'eventual'],
    start: (dir) => DirectorCluster.start(dir, undefined, { raft, system }),
    startClient: (name, number) => new Child(name, '../raft/load-process.js', import.meta.url, [String(number)]),
  };
}

/** The data that the client processes need to connect. */
export interface FlotillaTarget {
  /** The system whose transport is used. */
  readonly system: string;
  readonly directors: readonly string[];
  /** Certificates, one for each client process. */
  readonly tls: readonly TlsMaterial[];
}

export class DirectorCluster implements RaftCluster {
  readonly target: FlotillaTarget | StoreTarget;
  private readonly starts: readonly DirectorStart[];
  private readonly directors: Child[];
  private timeoutMs = 0;

  private constructor(starts: readonly DirectorStart[], target: FlotillaTarget | StoreTarget) {
    this.starts = starts;
    this.target = target;
    this.directors = starts.map(({ id }) => directorChild(id));
  }

  /** @param etcdPorts the ports for clients of etcd, if they are to be served */
  static async start(
    dir: string,
    etcdPorts?: readonly number[],
    { raft, userGroups, system = 'flotilla' }: Partial<Pick<DirectorStart, 'raft' | 'userGroups' | 'system'>> = {},
  ): Promise<DirectorCluster> {
    const certificates = new BenchCertificates();
    const ports = await freeUdpPorts(MEMBERS);
    const ids = ports.map((_, i) => `d${i + 1}`);
    const peers = ids.map((id, i) => `${id}=127.0.0.1:${ports[i]}`).join(',');
    const starts = await Promise.all(
      ids.map(async (id, i) => ({
        system,
        id,
        listen: `127.0.0.1:${ports[i]}`,
        dataDir: join(dir, id),
        peers,
        tls: await certificates.issue('director', id),
        ...(raft === undefined ? {} : { raft }),
        ...(userGroups === undefined ? {} : { userGroups }),
        ...(etcdPorts === undefined ? {} : { etcd: `127.0.0.1:${etcdPorts[i]}` }),
      })),
    );
    const tls = await Promise.all(CLIENT_IDS.map((id) => certificates.issue('client', id)));
    const target =
      etcdPorts === undefined
        ? { system, directors: starts.map(({ listen }) => listen), tls }
        : { ports: etcdPorts, tls: tls[0] as TlsMaterial };
    const cluster = new DirectorCluster(starts, target);
    try {
      const starting = cluster.directors.map((director, i) => director.request<number>('start', starts[i]));
      cluster.timeoutMs = (await Promise.all(starting))[0] ?? 0;
      await cluster.settled();
      return cluster;
    } catch (error) {
      await cluster.stop();
      throw error;
    }
  }

  get electionTimeoutMs(): number {
    return this.timeoutMs;
  }

  pids(): readonly number[] {
    return this.directors.map(({ pid }) => pid ?? 0);
  }

  async settled(): Promise<number> {
    const deadlineMs = performance.now() + SETTLE_MS;
    for (;;) {
      const leaders = await Promise.all(this.directors.map((director) => director.request<string>('leader')));
      const [leader] = leaders;
      const index = this.starts.findIndex(({ id }) => id === leader);
      if (index >= 0 && leaders.every((other) => other === leader)) return index;
      if (performance.now() > deadlineMs) {
        throw new Error(`the directors do not agree on a leader; they name: ${leaders.join(', ')}`);
      }
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async restart(member: number): Promise<void> {
    const start = this.starts[member];
    if (start === undefined) return;
    await this.directors[member]?.stop();
    const director = directorChild(start.id);
    this.directors[member] = director;
    await director.request('start', start);
  }

  async writeEmbedded(job: RaftJob, onMeasuring: () => void): Promise<LoadResult> {
    const leader = this.directors[await this.settled()];
    if (leader === undefined) throw new Error('expected: a leader');
    return await leader.request<LoadResult>('measure', job, onMeasuring);
  }

  /**
   * Measures small writes to one group of the user, which a director makes itself.
   *
   * @param isBesideLong whether another director sends entries of 3 MB to another group meanwhile
   */
  async measureGroup(isBesideLong: boolean, load: LoadOptions): Promise<LoadResult> {
    const [one, other] = this.directors;
    if (one === undefined || other === undefined) throw new Error('expected: two directors');
    if (isBesideLong) await other.request('sendLong');
    return await one.request<LoadResult>('measureGroup', load);
  }

  async stop(): Promise<void> {
    await Promise.all(this.directors.map((director) => director.stop()));
  }
}

function directorChild(id: string): Child {
  return new Child(`director ${id}`, './raft-director-process.js', import.meta.url);
}

const MEMBERS = 3;
const CLIENT_IDS = ['c1', 'c2', 'c3'];
const SETTLE_MS = 30_000;
