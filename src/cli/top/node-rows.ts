import type { NodeAnswer } from '../../admin/index.js';
import type { NodeStats } from '../../node/index.js';

/** One node as `flotilla top` shows it. Fields with unknown values are missing. */
export interface NodeRow {
  readonly id: string;
  readonly role: string;
  readonly address: string;
  /** `active` or `draining` as reported by the node and the directors, or `silent` when it did not answer. */
  readonly state: 'active' | 'draining' | 'silent';
  /** Score of the failure detector: 1 is healthy, 0 is not. */
  readonly health?: number;
  /**
   * Calls in progress in the classes data and bulk. Calls of the class control, such as this command's own, are left
   * out.
   */
  readonly inFlight?: number;
  /** Calls of the same classes that began since the previous answer, per second. */
  readonly callsPerS?: number;
  /** Calls of the same classes that failed since the previous answer, per second. */
  readonly failuresPerS?: number;
  /** Median handler time of the last seconds, in the class with more calls. */
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  /** Delay of the event loop. */
  readonly loopP99Ms?: number;
  readonly uptimeMs?: number;
  /** The reason why the node is `silent`. */
  readonly error?: { readonly code: string; readonly reason: string; readonly message: string };
}

/** Turns the answers of nodes into rows. Rates are measured between two sets of answers, by the clock of each node. */
export class NodeRows {
  private before = new Map<string, NodeStats>();

  next(answers: readonly NodeAnswer[]): NodeRow[] {
    const now = new Map<string, NodeStats>();
    const rows = answers.map((answer) => {
      if (!answer.ok) return silentRow(answer);
      const key = `${answer.stats.role} ${answer.stats.id}`;
      now.set(key, answer.stats);
      return rowOf(answer, this.before.get(key));
    });
    this.before = now;
    return rows;
  }
}

function rowOf(answer: Extract<NodeAnswer, { readonly ok: true }>, before: NodeStats | undefined): NodeRow {
  const { member, stats } = answer;
  const { calls, loopDelayMs } = stats;
  const { recentHandlerMs } =
    calls.bulk.recentHandlerMs.count > calls.data.recentHandlerMs.count ? calls.bulk : calls.data;
  return {
    ...commonOf(answer),
    state: stats.isDraining ? 'draining' : member.state,
    inFlight: calls.data.inFlight + calls.bulk.inFlight,
    ...ratesOf(stats, before),
    ...(recentHandlerMs.count === 0 ? {} : { p50Ms: recentHandlerMs.p50Ms, p99Ms: recentHandlerMs.p99Ms }),
    ...(loopDelayMs === undefined ? {} : { loopP99Ms: loopDelayMs.p99Ms }),
    uptimeMs: stats.uptimeMs,
  };
}

function silentRow(answer: Extract<NodeAnswer, { readonly ok: false }>): NodeRow {
  const { code, reason, message } = answer.error;
  return { ...commonOf(answer), state: 'silent', error: { code, reason, message } };
}

function commonOf({ member: { id, role, address, health } }: NodeAnswer) {
  return { id, role, address, ...(health === undefined ? {} : { health }) };
}

function ratesOf(stats: NodeStats, before: NodeStats | undefined) {
  if (before === undefined) return {};
  // The counters of a restarted node began again at zero.
  const hasRestarted = stats.uptimeMs <= before.uptimeMs;
  const seconds = (stats.uptimeMs - (hasRestarted ? 0 : before.uptimeMs)) / 1_000;
  const rate = (count: (stats: NodeStats) => number): number =>
    (count(stats) - (hasRestarted ? 0 : count(before))) / seconds;
  return {
    callsPerS: rate(({ calls }) => calls.data.started + calls.bulk.started),
    failuresPerS: rate(({ calls }) => calls.data.failed + calls.bulk.failed),
  };
}
