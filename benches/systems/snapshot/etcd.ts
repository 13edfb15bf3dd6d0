import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { Child } from '../../harness/child.js';
import { goProgram } from '../../harness/programs.js';
import { etcdArguments, etcdProgram } from '../raft/etcd.js';
import type { StoreTarget } from '../raft/go-client.js';
import type { TlsMaterial } from '../types.js';
import { HOSTS } from './link.js';
import type { Member, MemberPlace, MemberState, Probe, ProbeJob, Store } from './types.js';

/**
 * etcd with default options. The probes are made by its Go client, on the leader's side of the link.
 *
 * @throws Error with the reason for skipping it
 */
export async function etcdStore(): Promise<Store> {
  const [server, client] = [etcdProgram(), await goProgram('benches/peers/stores')];
  return { format: 'etcd', create: async (place) => new EtcdMember(server, client, place) };
}

class EtcdMember implements Member {
  private readonly program: string;
  private readonly clientProgram: string;
  private readonly place: MemberPlace;
  private readonly client: Child;
  private server: ChildProcess | undefined;
  private closed: Promise<unknown> = Promise.resolve();
  private sentSnapshotBytes = 0;

  constructor(program: string, clientProgram: string, place: MemberPlace) {
    this.program = program;
    this.clientProgram = clientProgram;
    this.place = place;
    this.client = this.spawnClient();
  }

  async start(): Promise<void> {
    const { index, dataDir, files, tls, isPreparing } = this.place;
    const member = { ...addressesOf(index), dir: dataDir, tls: files };
    await this.serve([
      ...etcdArguments(member, [...HOSTS.keys()].map(addressesOf), 'info'),
      ...(isPreparing ? [`--snapshot-count=${SNAPSHOT_ENTRIES}`] : []),
    ]);
    await this.client.request('connect', { ports: [member.clientPort], tls } satisfies StoreTarget);
  }

  async state(): Promise<MemberState> {
    const { isLeader, term } = await this.client.request<Pick<MemberState, 'isLeader' | 'term'>>('state');
    return { isLeader, term, sentSnapshotBytes: this.sentSnapshotBytes };
  }

  handOver(name: string): Promise<void> {
    return this.client.request('handOver', { name });
  }

  fill(job: Parameters<Member['fill']>[0]): Promise<void> {
    return this.client.request('fill', job);
  }

  /** etcd has no command for this, so the client writes until a snapshot is due. */
  compact(): Promise<void> {
    return this.client.request('compact', { count: SNAPSHOT_ENTRIES + 2 });
  }

  beginProbes(job: ProbeJob): Promise<void> {
    return this.client.request('beginProbes', job);
  }

  endProbes(): Promise<Probe[]> {
    return this.client.request('endProbes');
  }

  async startClient(tls: TlsMaterial): Promise<Child> {
    const client = this.spawnClient();
    await client.request('connect', { ports: [addressesOf(this.place.index).clientPort], tls } satisfies StoreTarget);
    return client;
  }

  async kill(): Promise<void> {
    this.server?.kill('SIGKILL');
    this.client.kill();
    await Promise.all([this.closed, this.client.stop()]);
  }

  private spawnClient(): Child {
    return new Child('etcd client', { program: this.clientProgram }, '', ['etcd-member', '0'], this.place.launcher);
  }

  /** Starts etcd, and resolves when it serves clients. Only its log has the size of a snapshot that it has sent. */
  private serve(args: readonly string[]): Promise<void> {
    const [launcher = '', ...rest] = [...this.place.launcher, 'setpriv', '--pdeathsig', 'KILL', this.program, ...args];
    const server = spawn(launcher, rest, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.server = server;
    this.closed = new Promise((resolve) => server.once('close', resolve));
    return new Promise((resolve, reject) => {
      let lastLine = '';
      createInterface(server.stderr).on('line', (line) => {
        lastLine = line;
        if (line.includes('"ready to serve client requests"')) resolve();
        if (line.includes('"sent database snapshot"')) this.sentSnapshotBytes = JSON.parse(line).bytes;
      });
      server.once('error', reject).once('close', () => reject(new Error(`etcd exited: ${lastLine}`)));
    });
  }
}

function addressesOf(index: number) {
  const ports = { peerPort: 2_380, clientPort: 2_400 + index, httpPort: 2_410 + index };
  return { name: `m${index + 1}`, peerHost: HOSTS[index], ...ports };
}

/** While a data directory is prepared, etcd takes a snapshot after this many entries. */
const SNAPSHOT_ENTRIES = 30;
