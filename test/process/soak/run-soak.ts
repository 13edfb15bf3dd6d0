import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { Sandbox } from '../cli/flotilla.js';
import type { LoadCounts } from './load-process.js';
import type { MeasuringPlan, Sample } from './measuring.js';
import { isFlat, medians, type Point, peaks, type Trend, trendOf } from './trend.js';

export interface SoakOptions {
  readonly minutes: number;
  /** Time between two samples of each process. */
  readonly intervalMs: number;
  /** Called periodically with the state of the run. */
  readonly onProgress: (line: string) => void;
}

export type Measure = Exclude<keyof Sample, 'atMs'>;

/** One metric of one process over the whole run. */
export interface Series {
  readonly process: string;
  readonly measure: Measure;
  readonly points: readonly Point[];
  /** The trend after the first third of the run. */
  readonly trend: Trend;
  readonly isFlat: boolean;
}

export interface SoakReport extends LoadCounts {
  readonly minutes: number;
  readonly series: readonly Series[];
  /** The warnings of all nodes. */
  readonly log: string;
}

/**
 * * Runs `flotilla director` and `flotilla worker` as processes under a steady load, and measures them and the client
 * process. After the first third of the run, nothing may grow any more.
 */
export async function runSoak({ minutes, intervalMs, onProgress }: SoakOptions): Promise<SoakReport> {
  const sandbox = new Sandbox();
  const files = new Map<string, string>();
  const measured = (name: string, dataDir?: string): Record<string, string> => {
    const plan: MeasuringPlan = { file: join(sandbox.dir, `${name}.samples`), intervalMs, dataDir };
    files.set(name, plan.file);
    return { NODE_OPTIONS: `--import=${MEASURING}`, SOAK_MEASURES: JSON.stringify(plan) };
  };
  try {
    await sandbox.run(['certs', 'init', '--directors', '3', '--workers', '2']);
    const common = ['--log-level', 'warn', '--config', sandbox.file('soak.toml', CONFIG)];
    const addresses = (await freePorts('127.0.0.1', 3)).map((port) => `127.0.0.1:${port}`);
    const peers = addresses.map((address, index) => `d${index + 1}=${address}`).join();
    const directors = addresses.map((listen, index) => {
      const id = `d${index + 1}`;
      const args = ['director', '--id', id, '--listen', listen, '--data', id, '--peers', peers, ...common];
      return sandbox.start(args, measured(id, join(sandbox.dir, id)));
    });
    const workers = ['w1', 'w2'].map((id) => {
      const args = ['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', addresses.join(), ...common];
      return sandbox.start(args, measured(id));
    });
    const nodes = [...directors, ...workers];
    // They must not outlive this process, however it ends.
    process.once('exit', () => nodes.map(({ child }) => child.kill('SIGKILL')));
    await Promise.all(nodes.map((node) => node.sees(/^flotilla: ready/m)));
    const load = fork(LOAD, [join(sandbox.dir, 'certs'), addresses.join()], {
      env: { ...process.env, ...measured('clients') },
    });
    await once(load, 'message');
    const endMs = Date.now() + minutes * 60_000;
    let counts: LoadCounts = { done: 0, failed: 0, lastError: undefined };
    while (Date.now() < endMs) {
      await new Promise((resolve) => setTimeout(resolve, Math.min(PROGRESS_MS, endMs - Date.now())));
      load.send('count');
      [counts] = (await once(load, 'message')) as [LoadCounts];
      onProgress(`${Math.ceil((endMs - Date.now()) / 1_000)} s left, ${counts.done} done, ${counts.failed} failed`);
    }
    load.disconnect();
    const log = nodes.map(({ stderr }) => stderr).join('');
    return { minutes, ...counts, series: [...files].flatMap(([name, file]) => seriesOf(name, file)), log };
  } finally {
    await sandbox.clean();
  }
}

function seriesOf(name: string, file: string): Series[] {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split('\n') : [];
  const samples = lines.map((line) => JSON.parse(line) as Sample);
  return MEASURES.flatMap((measure) => {
    const points = samples.flatMap(({ atMs, [measure]: value }) => (value === undefined ? [] : [{ atMs, value }]));
    if (points.length === 0) return [];
    const parts = medians(points, 18);
    const trend = trendOf((measure === 'memoryBytes' ? peaks(parts) : parts).slice(Math.floor(parts.length / 3)));
    const unit = measure === 'logBytes' || measure === 'diskBytes' ? SEGMENT_BYTES : 1;
    return [{ process: name, measure, points, trend, isFlat: isFlat(trend, unit) }];
  });
}

export const MEASURES: readonly Measure[] = ['memoryBytes', 'heapBytes', 'handles', 'timers', 'logBytes', 'diskBytes'];
const MEASURING = new URL('./measuring.js', import.meta.url).href;
const LOAD = fileURLToPath(new URL('./load-process.js', import.meta.url));
const PROGRESS_MS = 30_000;
const SEGMENT_BYTES = 2 ** 20;
/** Snapshots, compaction and new segments happen often, so that they do not look like a trend. */
const CONFIG = `
[raft.persistence]
segmentBytes = ${SEGMENT_BYTES}
[raft.snapshot]
logEntries = 5000
keepEntries = 1000
[raft.history]
ageMs = 30000
`;
