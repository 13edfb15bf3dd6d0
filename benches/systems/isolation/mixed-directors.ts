import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child, type Launcher } from '../../harness/child.js';
import type { Figure } from '../../harness/row.js';
import { makeDataDirectory } from '../raft/data-directory.js';
import { freeLowPorts } from '../raft/free-port.js';
import type { ClientLoad } from './director-client-process.js';
import type { MixedDirectorStart } from './director-process.js';

export interface DirectorSetup {
  readonly system: string;
  /** Starts the processes in a network namespace. */
  readonly launcher: Launcher;
  readonly warmupMs: number;
  readonly measureMs: number;
}

/** The load that runs alongside heartbeats, small writes and small calls. */
export interface DirectorJob {
  /** Uploads and downloads are between the client and the leader, the others between directors. */
  readonly transfer: 'none' | 'upload' | 'download' | 'entries' | 'snapshot';
  readonly snapshotBytes?: number;
}

/**
 * Three directors, each a process with a data directory, and a client. The leader makes small writes and linearizable
 * reads, and the client makes small calls to it. Returns the figures of each job. A job with a snapshot adds a director, so it
 * must be the last one.
 */
export async function measureDirectors(setup: DirectorSetup, jobs: readonly DirectorJob[]): Promise<Figure[][]> {
  const dir = await makeDataDirectory();
  const directors = new MixedDirectors(dir, setup);
  try {
    await directors.start();
    const figures: Figure[][] = [];
    for (const job of jobs) figures.push(await directors.measure(job));
    return figures;
  } finally {
    await directors.stop();
    await rm(dir, { recursive: true, force: true });
  }
}

class MixedDirectors {
  private readonly dir: string;
  private readonly setup: DirectorSetup;
  private readonly certificates = new BenchCertificates();
  private readonly children = new Map<string, Child>();
  private readonly client: Child;
  private addresses: readonly string[] = [];

  constructor(dir: string, setup: DirectorSetup) {
    this.dir = dir;
    this.setup = setup;
    this.client = new Child('client', './director-client-process.js', import.meta.url, [], setup.launcher);
  }

  async start(): Promise<void> {
    this.addresses = (await freeLowPorts(IDS.length + 1)).map((port) => `127.0.0.1:${port}`);
    const peers = IDS.map((id, i) => `${id}=${this.addresses[i]}`).join(',');
    const tls = await this.certificates.issue('client', 'operator');
    await Promise.all([
      this.client.request('start', { system: this.setup.system, tls }),
      ...IDS.map((id, i) => this.startOne(id, this.addresses[i] ?? '', { peers })),
    ]);
  }

  async measure({ transfer, snapshotBytes = 0 }: DirectorJob): Promise<Figure[]> {
    const { warmupMs } = this.setup;
    const leaderId = await this.commonLeader();
    const leader = this.child(leaderId);
    const follower = this.child(IDS.find((id) => id !== leaderId) ?? '');
    await this.client.request('connect', this.addresses[IDS.indexOf(leaderId)]);
    if (transfer === 'snapshot') {
      await Promise.all([leader.request('takeSnapshot', snapshotBytes), this.child(NEW_ID).request('ready')]);
    }
    const termsBefore = await leader.request<number>('terms');
    if (transfer === 'entries') await follower.request('sendEntries');
    const load: ClientLoad = {
      transfer: transfer === 'upload' || transfer === 'download' ? transfer : undefined,
      warmupMs,
    };
    await Promise.all([leader.request('beginCalls', warmupMs), this.client.request('beginCalls', load)]);
    const moved = await (transfer === 'snapshot' ? this.moveSnapshot(snapshotBytes) : this.wait(follower, transfer));
    const calls = await Promise.all([leader, this.client].map((child) => child.request<Figure[]>('endCalls')));
    await follower.request('stopEntries');
    const leaderChanges = (await leader.request<number>('terms')) - termsBefore;
    return [...calls.flat(), ...moved, { metric: 'leaderChanges', value: leaderChanges, unit: '' }];
  }

  async stop(): Promise<void> {
    await Promise.all([this.client, ...this.children.values()].map((child) => child.stop()));
  }

  private async wait(follower: Child, transfer: DirectorJob['transfer']): Promise<Figure[]> {
    const [before, startMs] = [await follower.request<number>('entries'), performance.now()];
    await sleep(this.setup.measureMs);
    const entries = (await follower.request<number>('entries')) - before;
    if (transfer !== 'entries') return [];
    return [{ metric: 'bulkMBs', value: entries / ((performance.now() - startMs) / 1_000), unit: 'MB/s' }];
  }

  /** Adds a director, which gets the snapshot of the user group from its leader. */
  private async moveSnapshot(snapshotBytes: number): Promise<Figure[]> {
    const added = this.child(NEW_ID);
    await this.client.request('addDirector', NEW_ID);
    const startMs = performance.now();
    const [first = ''] = this.addresses;
    await this.startOne(NEW_ID, this.addresses[IDS.length] ?? '', { join: first });
    await added.request('installed');
    const seconds = (performance.now() - startMs) / 1_000;
    return [
      { metric: 'snapshotSeconds', value: seconds, unit: 's' },
      { metric: 'bulkMBs', value: snapshotBytes / 1e6 / seconds, unit: 'MB/s' },
    ];
  }

  private async startOne(
    id: string,
    listen: string,
    cluster: Pick<MixedDirectorStart, 'peers' | 'join'>,
  ): Promise<void> {
    const { system } = this.setup;
    const start: MixedDirectorStart = {
      id,
      listen,
      system,
      dataDir: join(this.dir, id),
      tls: await this.certificates.issue('director', id),
      ...cluster,
    };
    await this.child(id).request('start', start);
  }

  private child(id: string): Child {
    const child =
      this.children.get(id) ??
      new Child(`director ${id}`, './director-process.js', import.meta.url, [], this.setup.launcher);
    this.children.set(id, child);
    return child;
  }

  /** Returns the id of the leader of the metadata, once it leads the other group too. */
  private async commonLeader(): Promise<string> {
    const deadlineMs = performance.now() + SETTLE_MS;
    for (;;) {
      const children = [...this.children.values()];
      const ids = new Set(await Promise.all(children.map((child) => child.request<string>('leader'))));
      const [id = ''] = ids;
      if (ids.size === 1 && this.children.has(id)) {
        const led = await Promise.all(children.map((child) => child.request<boolean>('handOver', id)));
        if (led.every((isLed) => isLed)) return id;
      }
      if (performance.now() > deadlineMs) throw new Error('the directors do not agree on a leader');
      await sleep(50);
    }
  }
}

const IDS = ['d1', 'd2', 'd3'];
const NEW_ID = 'd4';
const SETTLE_MS = 60_000;
