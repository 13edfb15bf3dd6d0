import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stringify } from 'smol-toml';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { mergeOptions, parseOptions } from '../../../src/config/index.js';
import { ensureNodeCertificate, type Options } from '../../../src/index.js';
import { CURRENT } from '../../compat/releases.js';
import { Sandbox, type Started } from '../cli/flotilla.js';
import type { MeasuringPlan, Sample } from './measuring.js';
import { type LoadCounts, runLoad } from './run-load.js';
import { type Conditions, judge, SEGMENT_BYTES, type Verdict } from './verdict.js';

export interface SoakOptions {
  readonly minutes: number;
  /** Whether the load is low enough to share the machine with other work. Default false. */
  readonly isLight?: boolean;
  /** Whether directors have default options too. Their logs then grow for hours, so their resources are not judged. Default false. */
  readonly hasDefaultDirectors?: boolean;
  /** For all nodes and clients. Without them, workers and clients have default options. */
  readonly options?: Options;
  /** A third worker, and the source of a module with which it serves `text.count`. */
  readonly extraWorker?: { readonly id: string; readonly source: string };
  /** Called periodically with the state of the run, and immediately with each failure. */
  readonly onProgress?: (line: string) => void;
}

export interface SoakReport extends LoadCounts, Verdict {
  readonly minutes: number;
  /** The warnings of all nodes. */
  readonly log: string;
}

/**
 * Runs `flotilla director` and `flotilla worker` as processes under a steady load, and measures them and the client
 * process. The run fails if `judge` finds a fault, a node exits, an operation fails or a worker is ejected.
 */
export async function runSoak(soak: SoakOptions): Promise<SoakReport> {
  const { minutes, isLight = false, hasDefaultDirectors = false, options = {}, extraWorker, onProgress } = soak;
  const sandbox = new Sandbox(options);
  // The handlers import the compiled modules, so the nodes run those too.
  sandbox.main = CURRENT.main;
  const intervalMs = Math.min(isLight ? 20_000 : 10_000, minutes * 250);
  const files = new Map<string, string>();
  const measured = (name: string, dataDir?: string): Record<string, string> => {
    const plan: MeasuringPlan = { file: join(sandbox.dir, `${name}.samples`), intervalMs, dataDir };
    files.set(name, plan.file);
    return { NODE_OPTIONS: `--import=${MEASURING}`, SOAK_MEASURES: JSON.stringify(plan) };
  };
  try {
    await sandbox.run(['certs', 'init', '--directors', '3', '--workers', '2']);
    const common = ['--log-level', 'warn'];
    const tuning = hasDefaultDirectors ? {} : directorOptions(soak);
    const config = sandbox.file('director.toml', stringify(mergeOptions(undefined, tuning, options)));
    const addresses = (await freePorts('127.0.0.1', 3)).map((port) => `127.0.0.1:${port}`);
    const peers = addresses.map((address, index) => `d${index + 1}=${address}`).join();
    const certificates = join(sandbox.dir, 'certs');
    const nodes = new Map<string, Started>();
    // They must not outlive this process, however it ends.
    process.once('exit', () => {
      for (const { child } of nodes.values()) child.kill('SIGKILL');
    });
    for (const [index, listen] of addresses.entries()) {
      const id = `d${index + 1}`;
      const args = ['director', '--id', id, '--listen', listen, '--data', id, '--peers', peers, ...common];
      const environment = hasDefaultDirectors ? {} : measured(id, join(sandbox.dir, id));
      nodes.set(id, sandbox.start([...args, '--config', config], environment));
    }
    const worker = ['worker', '--listen', '127.0.0.1:0', '--join', addresses.join(), ...common];
    for (const id of WORKERS) {
      nodes.set(
        id,
        sandbox.start([...worker, '--id', id, '--tags', `name=${id}`, '--service', HANDLERS], measured(id)),
      );
    }
    if (extraWorker !== undefined) {
      const { id, source } = extraWorker;
      await ensureNodeCertificate({ dir: certificates, role: 'worker', id });
      const service = sandbox.file(`${id}.mjs`, source);
      nodes.set(id, sandbox.start([...worker, '--id', id, '--service', service], measured(id)));
    }
    await Promise.all([...nodes.values()].map((node) => node.sees(/^flotilla: ready/m)));
    const durationMs = minutes * 60_000;
    const plan = { certificates, directors: addresses, workers: WORKERS, durationMs, isLight, options };
    const { startMs, log: clientLog, ...counts } = await runLoad(plan, measured('clients'), onProgress);
    const conditions = { isLight, replacement: firstReplacement(startMs, options) };
    const verdicts = [...files].map(([name, file]) => judge(name, readSamples(file, startMs, durationMs), conditions));
    const faults = verdicts.flatMap((verdict) => verdict.faults);
    for (const [id, { child }] of nodes) {
      const exit = child.exitCode ?? child.signalCode;
      if (exit !== null) faults.push(`${id}: exited with ${exit}`);
    }
    if (counts.failed > 0) faults.push(`clients: ${counts.failed} failures, the last: ${counts.lastError}`);
    const log = [...nodes.values()].map(({ stderr }) => stderr).join('') + clientLog;
    return { minutes, ...counts, series: verdicts.flatMap(({ series }) => series), faults, log };
  } finally {
    await sandbox.clean();
  }
}

/** A client replaces a connection at 90 to 100 % of its maximum age. */
function firstReplacement(startMs: number, options: Options): NonNullable<Conditions['replacement']> {
  const ageMs = parseOptions(options).transport.connectionAgeMsMax;
  return { fromMs: startMs + 0.9 * ageMs, toMs: startMs + ageMs };
}

/** The samples during the load, so that a slow start does not shorten the warm-up. */
function readSamples(file: string, startMs: number, durationMs: number): Sample[] {
  // The process may be writing the last line.
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  return lines
    .map((line) => JSON.parse(line) as Sample)
    .filter(({ atMs }) => atMs >= startMs && atMs <= startMs + durationMs);
}

const MEASURING = new URL('./measuring.js', import.meta.url).href;
const HANDLERS = fileURLToPath(new URL('./handlers.js', import.meta.url));
const WORKERS = ['w1', 'w2'];
/**
 * Raft's timeouts are patient, because elections are not the subject. Snapshots, compaction and new segments happen
 * often, so that they reach a steady state during the warm-up and do not look like a trend.
 */
function directorOptions({ minutes, isLight }: SoakOptions): Options {
  return {
    raft: {
      electionTimeoutMs: 5_000,
      diskStallMs: 30_000,
      persistence: { segmentBytes: SEGMENT_BYTES },
      snapshot: { logEntries: isLight ? 100 : 200, keepEntries: 100 },
      // A watch that moves to a new connection needs the history, so it is as long as the warm-up allows.
      history: { ageMs: Math.max(3_000, Math.round(minutes * 750)) },
    },
  };
}
