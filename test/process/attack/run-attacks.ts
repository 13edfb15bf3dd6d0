import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { formatAddress } from '../../../src/base/index.js';
import { type Attack, pause } from './attack.js';
import { compressedRequests, halfMessages, openedCalls, unreadReplies } from './call-attacks.js';
import { connectionIds, garbageFlood, retiringIds, silentStrangers } from './datagram-attacks.js';
import {
  emptyOperations,
  etcdReads,
  etcdStrangers,
  etcdTransactions,
  etcdWatches,
  oldEtcdEvents,
  pipelinedRequests,
  unreadEtcdEvents,
  unreadEtcdReplies,
} from './etcd-attacks.js';
import { hostileFragments } from './fragment-attacks.js';
import { forgedDeath, inventedMembers } from './gossip-attacks.js';
import type { HonestReport } from './honest-client.js';
import { forgedTicket, stolenSession } from './identity-attacks.js';
import {
  endingWatches,
  longEtcdWatches,
  longMessages,
  longWatches,
  sharedWatches,
  waitingRequests,
} from './keeping-attacks.js';
import { countingWrites, leaseKeys, leaseLists, lockQueue } from './lease-attacks.js';
import { longReads, longTransactions, oldWatches, repeatedReads, unreadEvents } from './metadata-attacks.js';
import { deletedKeys, endlessSteps, oddRanges, watchedDelete } from './range-attacks.js';
import { BUDGET_BYTES, Target } from './target.js';

/** All attacks. Those that leave the most state behind run last. */
export const ATTACKS: readonly Attack[] = [
  openedCalls,
  compressedRequests,
  longReads,
  longTransactions,
  repeatedReads,
  deletedKeys,
  oddRanges,
  endlessSteps,
  watchedDelete,
  oldWatches,
  emptyOperations,
  etcdStrangers,
  etcdReads,
  oldEtcdEvents,
  etcdWatches,
  etcdTransactions,
  unreadEtcdReplies,
  unreadEtcdEvents,
  unreadEvents,
  countingWrites,
  leaseKeys,
  leaseLists,
  lockQueue,
  pipelinedRequests,
  longWatches,
  longEtcdWatches,
  waitingRequests,
  longMessages,
  endingWatches,
  sharedWatches,
  garbageFlood,
  silentStrangers,
  hostileFragments,
  forgedDeath,
  forgedTicket,
  stolenSession,
  unreadReplies,
  halfMessages,
  retiringIds,
  connectionIds,
  inventedMembers,
];

/** The effect of one attack on the cluster and on a concurrent honest client. */
export interface AttackRow {
  readonly attack: string;
  readonly expected: string;
  readonly seen: string;
  readonly calls: number;
  readonly failures: number;
  readonly p99Ms: number;
  /**
   * The same measurement while the attack runs against another cluster on this machine. It shows the effect of the CPU
   * time that the attacker and its victim consume. Missing if it was not measured.
   */
  readonly elsewhereMs: number | undefined;
  /** The 99th percentile in the second after the attacker has left. */
  readonly afterMs: number;
  /** The largest memory growth of any node. */
  readonly memoryMiB: number;
  /** Error of the last honest call that failed. */
  readonly error: string | undefined;
  /** Violated expectations. Empty if there are none. */
  readonly faults: readonly string[];
}

export interface AttackOptions {
  readonly attacks: readonly Attack[];
  /** Whether to run each attack against another cluster too, which takes twice as long. */
  readonly runsElsewhere: boolean;
  /** Whether the latency of honest calls is checked. It is unreliable on a machine with other load. */
  readonly checksLatency: boolean;
  readonly onRow?: (row: AttackRow) => void;
}

/** Starts a cluster and an honest client, and runs the attacks one after the other. */
export async function runAttacks(options: AttackOptions): Promise<AttackRow[]> {
  const { attacks, runsElsewhere, checksLatency, onRow } = options;
  const rows: AttackRow[] = [];
  const target = await Target.start();
  const decoy = runsElsewhere ? await Target.start() : undefined;
  const honest = fork(HONEST_CLIENT, [target.certificates, target.directors, formatAddress(target.etcd)], {
    stdio: 'inherit',
  });
  try {
    await once(honest, 'message');
    // JIT compilation in new processes would triple the baseline latency.
    if (checksLatency) await pause(WARM_UP_MS);
    let usualMs = 0;
    for (const attack of [NO_ATTACK, ...attacks]) {
      const elsewhere = decoy && attack !== NO_ATTACK ? await measure(honest, attack, decoy) : undefined;
      const { seen, memoryMiB, calls, failures, p99Ms, afterMs, error } = await measure(honest, attack, target);
      if (attack === NO_ATTACK) usualMs = p99Ms;
      const elsewhereMs = elsewhere?.p99Ms;
      const unnoticedMs = P99_FACTOR_MAX * Math.max(usualMs, P99_MS_MIN, elsewhereMs ?? 0);
      const p99MsMax = attack.isUnauthenticated === true ? unnoticedMs : Math.max(unnoticedMs, P99_MS_MAX);
      const faults = [
        ...(seen === attack.expected ? [] : ['outcome']),
        ...(calls > 0 && failures <= calls * FAILURE_SHARE_MAX ? [] : ['failures']),
        ...(memoryMiB <= MEMORY_MIB_MAX ? [] : ['memory']),
        ...(!checksLatency || p99Ms <= p99MsMax ? [] : ['latency']),
      ];
      const honestly = { calls, failures, p99Ms, elsewhereMs, afterMs, error };
      const row = { attack: attack.name, expected: attack.expected, seen, memoryMiB, faults, ...honestly };
      rows.push(row);
      onRow?.(row);
    }
  } finally {
    honest.disconnect();
    await Promise.all([target.close(), decoy?.close()]);
  }
  return rows;
}

/** Runs an attack, and returns its effect on the attacked nodes and on the honest client. */
async function measure(honest: ChildProcess, attack: Attack, target: Target) {
  await report(honest);
  const growth = target.watchMemory();
  const seen = await attack.run(target).catch((error: unknown) => String(error));
  const outcome = { seen, memoryMiB: growth(), ...(await report(honest)) };
  await target.endAttack();
  // The cost of cleaning up after an attacker is attributed to this attack, not the next.
  await pause(1_000);
  const after = await report(honest);
  const [calls, failures] = [outcome.calls + after.calls, outcome.failures + after.failures];
  return { ...outcome, calls, failures, error: after.error ?? outcome.error, afterMs: after.p99Ms };
}

/** What the honest client has seen since the last report. */
async function report(honest: ChildProcess): Promise<HonestReport> {
  honest.send('report');
  const [message] = (await once(honest, 'message')) as [HonestReport];
  return message;
}

const NO_ATTACK: Attack = {
  name: 'none',
  expected: 'calls go on',
  async run() {
    await pause(4_000);
    return this.expected;
  },
};

const WARM_UP_MS = 8_000;
const FAILURE_SHARE_MAX = 0.01;
const P99_FACTOR_MAX = 3;
/** Below this, a single scheduler or GC pause dominates the result. */
const P99_MS_MIN = 4;
/** A certificate holder can give a node a lot of legitimate work, which delays others. */
const P99_MS_MAX = 250;
const MEMORY_MIB_MAX = BUDGET_BYTES / 2 ** 20;
const HONEST_CLIENT = fileURLToPath(new URL('./honest-client.js', import.meta.url));
