import { relative } from 'node:path';
import { initCertificates } from 'flotilla-rpc/certs';
import { checkExits } from './checks.js';
import { countTerms } from './count-terms.js';
import { DemoCluster, removeDemoData } from './demo-cluster.js';
import { killCluster } from './kill-cluster.js';
import { killLeader } from './kill-director.js';
import { killWorker } from './kill-worker.js';
import { killAll } from './node-process.js';
import { putLoad } from './put-load.js';
import { count, duration, type Screen } from './screen.js';
import type { Text } from './texts.js';

export interface DemoOptions {
  readonly texts: readonly Text[];
  /** Describes the texts in the output. */
  readonly textsName: string;
  /** The compiled `flotilla` command. */
  readonly cli: string;
  /** The module that the workers serve. */
  readonly serviceFile: string;
  /** Directory of the certificates. Missing ones are created. */
  readonly certs: string;
  readonly loadMs: number;
  /** Stops the demo immediately; it then fails with the signal's reason. */
  readonly signal: AbortSignal;
}

/**
 * Runs the whole demo. Resolves when all checks have passed. It always stops all its processes.
 *
 * @throws Error when a check fails, a process exits unexpectedly, or the signal is aborted
 */
export async function runDemo(options: DemoOptions, screen: Screen): Promise<void> {
  try {
    await Promise.race([steps(options, screen), rejectedBy(options.signal)]);
  } finally {
    killAll();
    removeDemoData();
  }
}

async function steps(options: DemoOptions, screen: Screen): Promise<void> {
  const startMs = performance.now();
  screen.line('Flotilla demo: three directors, three workers and a client, as separate processes on this machine');

  screen.step('Certificates');
  const created = (await initCertificates({ dir: options.certs, directors: DIRECTORS })).filter(
    (file) => file.action === 'created',
  ).length;
  const where = relative(process.cwd(), options.certs) || '.';
  screen.print(
    created === 0
      ? `all certificates exist in ${where}`
      : `created an authority and node certificates: ${created} files in ${where}`,
  );

  screen.step('Cluster');
  const failed = new AbortController();
  const cluster = await DemoCluster.start({ ...options, directors: DIRECTORS, workers: WORKERS }, (error) =>
    failed.abort(error),
  );
  for (const { id, address, pid } of cluster.nodes) screen.print(`${id} at ${address} (pid ${pid})`);
  screen.print(
    `ready after ${duration(performance.now() - startMs)}; the client is connected to all, over ${cluster.protocol} with mutual TLS`,
  );

  await Promise.race([useCluster(cluster, options, screen), rejectedBy(failed.signal)]);
  screen.print(`finished after ${duration(performance.now() - startMs)}`);
}

async function useCluster(cluster: DemoCluster, options: DemoOptions, screen: Screen): Promise<void> {
  screen.step(`Counting the terms of ${options.textsName}`);
  await countTerms(cluster, options.texts, screen);

  screen.step('Load');
  await putLoad(cluster, options.loadMs, screen);

  screen.step('A worker is killed under load');
  await killWorker(cluster, VICTIM, screen);

  screen.step('The leader is killed under load');
  await killLeader(cluster, screen);

  screen.step('The whole cluster is killed while jobs wait');
  await killCluster(cluster, screen);

  screen.step('End');
  const exits = await cluster.stop();
  const why = checkExits(exits);
  if (why !== undefined) throw new Error(why);
  screen.print(`all ${count(exits.size)} processes drained and exited with code 0`);
}

/** Rejects with the reason of the signal when it is aborted. Never resolves. */
async function rejectedBy(signal: AbortSignal): Promise<never> {
  return await new Promise((_, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    else signal.addEventListener('abort', abort, { once: true });
  });
}

const DIRECTORS = 3;
const WORKERS = 3;
const VICTIM = 'w2';
