import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient } from '../../src/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child } from '../harness/child.js';
import { LatencyRecorder } from '../harness/latency.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import type { BackupDirectorStart, FillJob } from '../systems/flotilla/backup-director-process.js';
import { benchTransport } from '../systems/flotilla/transport.js';
import { makeDataDirectory } from '../systems/raft/data-directory.js';
import { freeUdpPorts } from '../systems/raft/free-port.js';

/**
 * Measures what scheduled backups cost a director: the latency of writes and reads, and its resident memory, while it makes a
 * backup and between two backups.
 */
export const backupSuite: Suite = {
  cases: ['1M-keys-quiet', '1M-keys-backup', '900MB-quiet', '900MB-backup'],
  systems: ['flotilla'],
  goals: ['1M-keys', '900MB'].flatMap((state) => {
    const goal = { case: `${state}-backup`, system: 'flotilla', against: { case: `${state}-quiet` } };
    return [
      { ...goal, metric: 'writeP99Ms', atMost: 3 },
      { ...goal, metric: 'readP99Ms', atMost: 3 },
      { ...goal, metric: 'rssMbMax', atMost: 1.5 },
    ];
  }),
  plotted: ['writeP99Ms', 'readP99Ms', 'rssMbMax'],
  describe: ({ rounds }) =>
    `one director; a client writes and reads ${(1_000 / EVERY_MS).toFixed(0)} times a second; ${rounds} backups, each with the time after it`,
  run: runBackup,
};

const STATES: Readonly<Record<string, FillJob>> = {
  '1M-keys': { keys: 1_000_000, valueBytes: 100 },
  '900MB': { keys: 900_000, valueBytes: 1_000 },
};

async function runBackup(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const cases = selected(backupSuite.cases, options.cases);
  const rows: Row[] = [];
  for (const [state, full] of Object.entries(STATES)) {
    if (!cases.some((name) => name.startsWith(state))) continue;
    const show = (text: string): void => progress.show(`${state}: ${text}`);
    const director = await FilledDirector.start(
      options.smoke ? { ...full, keys: SMOKE_KEYS } : full,
      options.smoke ? SMOKE_INTERVAL_MS : INTERVAL_MS,
      show,
    );
    try {
      const measured = await director.measure(options.rounds, show);
      for (const [time, rounds] of Object.entries(measured)) {
        rows.push(...medianRows({ suite: 'backup', case: `${state}-${time}`, system: 'flotilla' }, rounds));
      }
    } finally {
      await director.stop();
    }
  }
  return rows.filter((row) => cases.includes(row.case));
}

/** A director with its metadata on disk, which makes backups on a schedule, and a client. */
class FilledDirector {
  private readonly dir: string;
  private readonly child: Child;
  private readonly client: ClusterClient;
  private next = 0;

  private constructor(dir: string, child: Child, client: ClusterClient) {
    this.dir = dir;
    this.child = child;
    this.client = client;
  }

  static async start(job: FillJob, intervalMs: number, show: (text: string) => void): Promise<FilledDirector> {
    const certificates = new BenchCertificates();
    const dir = await makeDataDirectory();
    const listen = `127.0.0.1:${(await freeUdpPorts(1))[0]}`;
    const start = { listen, dataDir: join(dir, 'd1'), tls: await certificates.issue('director', 'd1') };
    const fresh = directorProcess();
    try {
      show('writing');
      await fresh.request('start', { ...start, backup: {} } satisfies BackupDirectorStart);
      await fresh.request('fill', job);
    } finally {
      await fresh.stop();
    }
    show('restarting');
    const child = directorProcess();
    try {
      const backup = { folder: join(dir, 'backups'), intervalMs };
      await child.request('start', { ...start, backup } satisfies BackupDirectorStart);
      const tls = await certificates.issue('client', 'c1');
      return new FilledDirector(
        dir,
        child,
        await ClusterClient.connect({ directors: [listen], tls, transport: benchTransport() }),
      );
    } catch (error) {
      await child.stop();
      throw error;
    }
  }

  /** Measures `rounds` backups and the pauses after them. The first backup is a warm-up. */
  async measure(rounds: number, show: (text: string) => void): Promise<Record<'backup' | 'quiet', Figure[][]>> {
    const figures = { backup: [] as Figure[][], quiet: [] as Figure[][] };
    await this.span(true);
    await this.span(false);
    for (let round = 1; round <= rounds; round += 1) {
      for (const [time, isBackup] of [
        ['backup', true],
        ['quiet', false],
      ] as const) {
        const span = await this.span(isBackup);
        figures[time].push(span);
        const shown = span.map(({ metric, value }) => `${metric} ${formatValue(value)}`).join(', ');
        show(`round ${round}/${rounds}, ${time}: ${shown}`);
      }
    }
    return figures;
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.child.stop();
    await rm(this.dir, { recursive: true, force: true });
  }

  /** Makes calls until the backup has ended, or until the next one begins. */
  private async span(isBackup: boolean): Promise<Figure[]> {
    const { metadata } = this.client;
    const [writes, reads] = [new LatencyRecorder(), new LatencyRecorder()];
    const calls = new Set<Promise<void>>();
    const time = (call: Promise<unknown>, recorder: LatencyRecorder): void => {
      const startMs = performance.now();
      const done = call.then(() => {
        recorder.record(performance.now() - startMs);
        calls.delete(done);
      });
      calls.add(done);
    };
    let rssMbMax = 0;
    const startMs = performance.now();
    while ((await this.isMakingBackup()) === isBackup) {
      for (let i = 0; i < CALLS_PER_LOOK; i += 1) {
        this.next += 1;
        time(metadata.put(`key/${this.next % HOT_KEYS}`, 'x'), writes);
        time(metadata.get(`key/${(this.next * 7) % HOT_KEYS}`), reads);
        await sleep(EVERY_MS);
      }
      rssMbMax = Math.max(rssMbMax, await this.child.request<number>('rssMb'));
    }
    const seconds = (performance.now() - startMs) / 1_000;
    await Promise.all(calls);
    return [
      ...latencies('write', writes),
      ...latencies('read', reads),
      { metric: 'rssMbMax', value: rssMbMax, unit: 'MB' },
      { metric: 'seconds', value: seconds, unit: 's' },
    ];
  }

  /** A backup has this name until it is verified. */
  private async isMakingBackup(): Promise<boolean> {
    const names = await readdir(join(this.dir, 'backups')).catch(() => []);
    return names.some((name) => name.endsWith('.partial'));
  }
}

function directorProcess(): Child {
  return new Child('director', '../systems/flotilla/backup-director-process.js', import.meta.url);
}

function latencies(what: string, recorder: LatencyRecorder): Figure[] {
  return [50, 99, 100].map((percentile) => {
    const metric = `${what}${percentile === 100 ? 'Max' : `P${percentile}`}Ms`;
    return { metric, value: recorder.percentileMs(percentile), unit: 'ms' };
  });
}

const SMOKE_KEYS = 20_000;
const SMOKE_INTERVAL_MS = 1_000;
const INTERVAL_MS = 10_000;
const EVERY_MS = 4;
const CALLS_PER_LOOK = 25;
const HOT_KEYS = 10_000;
