import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { formatAddress } from '../../../src/base/index.js';
import { nextMessage } from '../../support/processes.js';
import { type Attack, PATIENT_MS, pause } from './attack.js';
import { compressedRequests, halfMessages, openedCalls, unreadReplies } from './call-attacks.js';
import { connectionIds, endlessHandshakes, garbageFlood, retiringIds, silentStrangers } from './datagram-attacks.js';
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
import type { HonestPace, HonestReport, HonestRequest } from './honest-client.js';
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
import { BUDGET_BYTES, Target, type TargetOptions } from './target.js';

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
  endlessHandshakes,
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
export interface AttackResult {
  readonly attack: string;
  readonly expected: string;
  readonly seen: string;
  readonly calls: number;
  readonly failures: number;
  readonly p99Ms: number;
  /** The 99th percentile after the attacker has left. */
  readonly afterMs: number;
  /** The largest memory growth of any node. */
  readonly memoryMiB: number;
  /** Error of the last honest call that failed. */
  readonly error: string | undefined;
  /** Violated expectations. Empty if there are none. */
  readonly faults: readonly string[];
}

/** A cluster and its honest client, against which attacks run one after the other. */
export class AttackRunner {
  private readonly target: Target;
  private readonly honest: ChildProcess;

  private constructor(target: Target, honest: ChildProcess) {
    this.target = target;
    this.honest = honest;
  }

  static async start(options: TargetOptions): Promise<AttackRunner> {
    const target = await Target.start(options);
    const pace = options.isPatient ? PATIENT_PACE : MEASURING_PACE;
    const args = [target.certificates, target.directors, formatAddress(target.etcd), JSON.stringify(pace)];
    const honest = fork(HONEST_CLIENT, args, { stdio: 'inherit' });
    await nextMessage(honest).catch(async (error: unknown) => {
      await target.close();
      throw error;
    });
    return new AttackRunner(target, honest);
  }

  /** Runs an attack and checks everything but latency. The honest client is observed for `afterwardsMs` longer. */
  async run(attack: Attack, { target = this.target, afterwardsMs = 0 } = {}): Promise<AttackResult> {
    await this.ask('report');
    const growth = target.watchMemory();
    const seen = await attack.run(target).catch((error: unknown) => String(error));
    const memoryMiB = growth();
    // The attacker's open connections must not block these calls.
    const during = await this.ask('settle');
    await target.endAttack();
    // The cost of cleaning up after an attacker is attributed to this attack, not the next.
    await pause(afterwardsMs);
    const unreachable = await target.unreachableNodes();
    const after = await this.ask('settle');
    const calls = during.calls + after.calls;
    const failures = during.failures + after.failures;
    return {
      attack: attack.name,
      expected: attack.expected,
      seen,
      calls,
      failures,
      p99Ms: during.p99Ms,
      afterMs: after.p99Ms,
      memoryMiB,
      error: after.error ?? during.error,
      faults: [
        ...(seen === attack.expected ? [] : ['outcome']),
        ...(calls > 0 && failures <= calls * FAILURE_SHARE_MAX ? [] : ['failures']),
        ...(memoryMiB <= MEMORY_MIB_MAX ? [] : ['memory']),
        ...unreachable.map((id) => `${id} is unreachable`),
      ],
    };
  }

  async close(): Promise<void> {
    this.honest.kill();
    await this.target.close();
  }

  /** What the honest client has seen since the last report. */
  private async ask(request: HonestRequest): Promise<HonestReport> {
    this.honest.send(request);
    return await nextMessage<HonestReport>(this.honest);
  }
}

export interface AttackRow extends AttackResult {
  /**
   * The 99th percentile while the attack runs against another cluster on this machine. It shows the effect of the CPU
   * time that the attacker and its victim consume. Missing for the baseline.
   */
  readonly elsewhereMs: number | undefined;
}

export interface AttackOptions {
  readonly attacks: readonly Attack[];
  /** Whether the latency of honest calls is checked. It is unreliable on a machine with other load. */
  readonly checksLatency: boolean;
  readonly onRow: (row: AttackRow) => void;
}

/** Runs attacks against a cluster with default timeouts, and compares the honest client's latency with a baseline. */
export async function runAttacks({ attacks, checksLatency, onRow }: AttackOptions): Promise<AttackRow[]> {
  const rows: AttackRow[] = [];
  const decoy = await Target.start({ isPatient: false });
  const runner = await AttackRunner.start({ isPatient: false });
  try {
    // JIT compilation in new processes would triple the baseline latency.
    if (checksLatency) await pause(WARM_UP_MS);
    const afterwardsMs = 1_000;
    let usualMs = 0;
    for (const attack of [NO_ATTACK, ...attacks]) {
      const elsewhere = attack === NO_ATTACK ? undefined : await runner.run(attack, { target: decoy, afterwardsMs });
      const result = await runner.run(attack, { afterwardsMs });
      if (attack === NO_ATTACK) usualMs = result.p99Ms;
      const elsewhereMs = elsewhere?.p99Ms;
      const unnoticedMs = P99_FACTOR_MAX * Math.max(usualMs, P99_MS_MIN, elsewhereMs ?? 0);
      const p99MsMax = attack.isUnauthenticated === true ? unnoticedMs : Math.max(unnoticedMs, P99_MS_MAX);
      const faults = checksLatency && result.p99Ms > p99MsMax ? [...result.faults, 'latency'] : result.faults;
      const row = { ...result, elsewhereMs, faults };
      rows.push(row);
      onRow(row);
    }
  } finally {
    await Promise.all([runner.close(), decoy.close()]);
  }
  return rows;
}

const NO_ATTACK: Attack = {
  name: 'none',
  expected: 'calls go on',
  async run() {
    await pause(4_000);
    return this.expected;
  },
};

const MEASURING_PACE: HonestPace = { intervalMs: 10, timeoutMs: 5_000 };
/** Fewer calls leave more CPU time for the attack. */
const PATIENT_PACE: HonestPace = { intervalMs: 40, timeoutMs: PATIENT_MS };
const WARM_UP_MS = 8_000;
const FAILURE_SHARE_MAX = 0.01;
const P99_FACTOR_MAX = 3;
/** Below this, a single scheduler or GC pause dominates the result. */
const P99_MS_MIN = 4;
/** A certificate holder can give a node a lot of legitimate work, which delays others. */
const P99_MS_MAX = 250;
const MEMORY_MIB_MAX = BUDGET_BYTES / 2 ** 20;
const HONEST_CLIENT = fileURLToPath(new URL('./honest-client.js', import.meta.url));
