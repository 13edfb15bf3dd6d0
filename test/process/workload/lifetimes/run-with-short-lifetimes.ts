import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type NodeRole, Prng } from '../../../../src/base/index.js';
import { nodeFiles } from '../../../../src/certs/node-certificate.js';
import { mergeOptions } from '../../../../src/config/index.js';
import type { ClusterClient, Options } from '../../../../src/index.js';
import { until } from '../../cli/flotilla.js';
import { timedCalls } from '../../soak/timed-calls.js';
import { CLIENT_ID, WorkloadCluster } from '../cluster.js';
import { lastingRound } from '../rounds.js';
import { SEED, Workload } from '../run-workload.js';
import { Background } from './background.js';
import { missingEvents } from './evidence.js';
import { LIFETIMES } from './lifetimes.js';
import { Renewals } from './renewals.js';

/**
 * Plays rounds on a new cluster until connections have been replaced, keys rotated, and renewed certificates have expired.
 *
 * @throws Error with a report, if a call fails, a worker is ejected, or one of these events does not happen
 */
export async function runWithShortLifetimes({ options = {}, renews = ROLES }: LifetimeScenario = {}): Promise<void> {
  const merged = mergeOptions(undefined, OPTIONS, options);
  const ages = merged.transport?.connectionAgeMsMax !== 0;
  const cluster = new WorkloadCluster(merged, MAIN);
  const background = new Background(cluster.faults);
  try {
    const { reloadIntervalMs } = LIFETIMES;
    const client = await cluster.start({ tls: { ...nodeFiles(cluster.certificates, CLIENT_ID), reloadIntervalMs } });
    // A client never ejects its only worker.
    await cluster.addWorker();
    await until(() => [...cluster.nodes.values()].every(({ stdout }) => stdout.includes('uses gossip-key')));
    await cluster.rotateGossipKey();
    // The nodes have started with ordinary certificates, so a slow start takes nothing from the short ones.
    const renewals = new Renewals(cluster, client, renews);
    const expiryMs = await renewals.renew(LIFETIMES.certificateMs);
    startCalls(client, background, expiryMs + NOTICE_MS);
    await sleep(Math.max(0, expiryMs - LIFETIMES.certificateMs + LIFETIMES.renewalMs - Date.now()));
    // A call is cut when the certificate with which its connection began expires. On a busy machine, a round can take any time,
    // so the rounds begin on the successors, which are renewed as often but outlast the run.
    await renewals.renew(SUCCESSOR_MS);
    background.repeat('renewal', () => renewals.renew(SUCCESSOR_MS), LIFETIMES.renewalMs);

    const workload = new Workload(cluster, client, {});
    const random = new Prng(SEED);
    const deadlineMs = Date.now() + RUN_MS_MAX;
    const missing = () => missingEvents(cluster, ages);
    while (Date.now() < (missing().length > 0 ? deadlineMs : expiryMs + NOTICE_MS)) {
      await workload.play(lastingRound(random, LIFETIMES.longCallMs));
    }
    await background.finish();
    const faults = [...cluster.faults, ...missing()];
    if (faults.length > 0) throw new Error([...faults, ...cluster.logs()].join('\n  '));
  } finally {
    await Promise.all([background.finish(), cluster.close()]);
  }
}

export interface LifetimeScenario {
  /** For all nodes. They override the short lifetimes. */
  readonly options?: Options;
  /** Whose certificates are short-lived. Default: all roles. */
  readonly renews?: readonly NodeRole[];
}

/** A round starts its calls together. These start at any moment, and so also while a connection is being replaced. */
function startCalls(client: ClusterClient, background: Background, afterExpiryMs: number): void {
  for (const durationMs of [300, LIFETIMES.longCallMs]) {
    for (const [kind, call] of timedCalls(client, { durationMs, intervalMs: 100 })) {
      background.repeat(`${kind} of ${durationMs} ms`, call);
    }
  }
  // These move to new connections, so they may outlive any certificate.
  const timing = { durationMs: afterExpiryMs - Date.now(), intervalMs: 100 };
  background.run('stream that outlives a certificate', timedCalls(client, timing).get('stream with resume')!);
  background.run('watch', () => watchOwnWrites(client, background.signal));
}

async function watchOwnWrites({ metadata }: ClusterClient, signal: AbortSignal): Promise<void> {
  let { revision } = await metadata.put('lifetimes', '');
  for await (const event of metadata.watch({ prefix: 'lifetimes' }, { fromRevision: revision })) {
    if (event.revision !== revision) throw new Error(`received revision ${event.revision} instead of ${revision}`);
    if (signal.aborted) return;
    await sleep(100);
    ({ revision } = await metadata.put('lifetimes', ''));
  }
  throw new Error('it has ended');
}

const MAIN = fileURLToPath(new URL('flotilla.js', import.meta.url));
/** How long calls go on after the expiry, so that every node notices it. */
const NOTICE_MS = 1_000;
const SUCCESSOR_MS = 600_000;
const RUN_MS_MAX = 90_000;
const ROLES: readonly NodeRole[] = ['director', 'worker', 'client'];
const OPTIONS: Options = {
  transport: { connectionAgeMsMax: LIFETIMES.connectionAgeMs, certificateCheckMs: LIFETIMES.certificateCheckMs },
  lease: { ttlMs: LIFETIMES.leaseMs },
};
