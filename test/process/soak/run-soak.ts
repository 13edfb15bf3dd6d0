import { fork } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { ensureNodeCertificate } from '../../../src/index.js';
import { nextMessage } from '../../support/processes.js';
import { Sandbox, type Started } from '../cli/flotilla.js';
import type { LoadCounts } from './load-process.js';
import type { MeasuringPlan, Sample } from './measuring.js';
import { judge, SEGMENT_BYTES, type Verdict } from './verdict.js';

export interface SoakOptions {
  readonly minutes: number;
  /** A third worker, and the source of a module with which it serves `text.count`. */
  readonly extraWorker?: { readonly id: string; readonly source: string };
  /** Called periodically with the state of the run. */
  readonly onProgress?: (line: string) => void;
}

export interface SoakReport extends LoadCounts, Verdict {
  readonly minutes: number;
  /** The warnings of all nodes. */
  readonly log: string;
}

/**
 * Runs `flotilla director` and `flotilla worker` as processes under a steady load, and measures them and the client
 * process. The run fails if `judge` finds a fault, a node exits or an operation fails.
 */
export async function runSoak({ minutes, extraWorker, onProgress }: SoakOptions): Promise<SoakReport> {
  const sandbox = new Sandbox();
  const intervalMs = Math.min(10_000, minutes * 250);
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
    const certificates = join(sandbox.dir, 'certs');
    const nodes = new Map<string, Started>();
    // They must not outlive this process, however it ends.
    process.once('exit', () => {
      for (const { child } of nodes.values()) child.kill('SIGKILL');
    });
    for (const [index, listen] of addresses.entries()) {
      const id = `d${index + 1}`;
      const args = ['director', '--id', id, '--listen', listen, '--data', id, '--peers', peers, ...common];
      nodes.set(id, sandbox.start(args, measured(id, join(sandbox.dir, id))));
    }
    const worker = ['worker', '--listen', '127.0.0.1:0', '--join', addresses.join(), ...common];
    for (const id of ['w1', 'w2']) nodes.set(id, sandbox.start([...worker, '--id', id], measured(id)));
    if (extraWorker !== undefined) {
      const { id, source } = extraWorker;
      await ensureNodeCertificate({ dir: certificates, role: 'worker', id });
      const service = sandbox.file(`${id}.mjs`, source);
      nodes.set(id, sandbox.start([...worker, '--id', id, '--service', service], measured(id)));
    }
    await Promise.all([...nodes.values()].map((node) => node.sees(/^flotilla: ready/m)));
    const load = fork(LOAD, [certificates, addresses.join()], {
      env: { ...process.env, ...measured('clients') },
    });
    await nextMessage(load);
    const startMs = Date.now();
    const endMs = startMs + minutes * 60_000;
    let counts: LoadCounts = { done: 0, failed: 0, lastError: undefined };
    while (Date.now() < endMs) {
      await new Promise((resolve) => setTimeout(resolve, Math.min(PROGRESS_MS, endMs - Date.now())));
      load.send('count');
      counts = await nextMessage<LoadCounts>(load);
      onProgress?.(`${Math.ceil((endMs - Date.now()) / 1_000)} s left, ${counts.done} done, ${counts.failed} failed`);
    }
    load.disconnect();
    const verdicts = [...files].map(([name, file]) => judge(name, readSamples(file, startMs)));
    const faults = verdicts.flatMap((verdict) => verdict.faults);
    for (const [id, { child }] of nodes) {
      const exit = child.exitCode ?? child.signalCode;
      if (exit !== null) faults.push(`${id}: exited with ${exit}`);
    }
    if (counts.failed > 0)
      faults.push(`clients: ${counts.failed} operations failed, the last with ${counts.lastError}`);
    const log = [...nodes.values()].map(({ stderr }) => stderr).join('');
    return { minutes, ...counts, series: verdicts.flatMap(({ series }) => series), faults, log };
  } finally {
    await sandbox.clean();
  }
}

/** The samples since the load began, so that a slow start does not shorten the warm-up. */
function readSamples(file: string, startMs: number): Sample[] {
  // The process may be writing the last line.
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
  return lines.map((line) => JSON.parse(line) as Sample).filter(({ atMs }) => atMs >= startMs);
}

const MEASURING = new URL('./measuring.js', import.meta.url).href;
const LOAD = fileURLToPath(new URL('./load-process.js', import.meta.url));
const PROGRESS_MS = 30_000;
/**
 * Timeouts are patient, because failure detection is not the subject. Snapshots, compaction and new segments happen
 * often, so that they reach a steady state during the warm-up and do not look like a trend.
 */
const CONFIG = `
[lease]
ttlMs = 30000
[rpc]
silenceMs = 30000
[raft]
electionTimeoutMs = 5000
diskStallMs = 30000
[raft.persistence]
segmentBytes = ${SEGMENT_BYTES}
[raft.snapshot]
logEntries = 200
keepEntries = 100
[raft.history]
ageMs = 3000
`;
