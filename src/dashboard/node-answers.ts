import {
  type ClusterMember,
  ClusterService,
  type ClusterStatus,
  clusterMismatch,
  reasonForSilence,
  sampleOfNodes,
} from '../admin/index.js';
import { FairTable, nodeId, parseAddress, RpcError, waitAtMost } from '../base/index.js';
import { decodeNodeActivity, type NodeActivity, NodeService } from '../node/index.js';
import { type ChannelTarget, methodRef } from '../rpc/index.js';
import { HISTORY_SPAN_MS, type ProcessHistory } from './build-history.js';
import type { DashboardSource } from './source.js';

/** A node's latest answer. */
export interface NodeAnswer {
  readonly member: ClusterMember;
  /** When it was last polled. */
  askedMs: number;
  isPending: boolean;
  /** When it last answered; `undefined` until the first answer. */
  answeredMs: number | undefined;
  activity: NodeActivity | undefined;
  /** The previous answer, for computing rates. */
  previous: NodeActivity | undefined;
  /** Only directors have one. */
  status: ClusterStatus | undefined;
  /** Why the last request failed. */
  error: RpcError | undefined;
}

/**
 * Polls the cluster's nodes for their activity, or a sample of them in a large cluster. An unresponsive node does not
 * block the others, and its last answer is kept for a while.
 */
export class NodeAnswers {
  /** All members as of the last `refresh`, including those that are not polled. */
  members: readonly ClusterMember[] = [];
  private readonly source: DashboardSource;
  private readonly answers = new Map<string, NodeAnswer>();
  /** The last figures of processes that have restarted or left. */
  private readonly ended = new FairTable<string, ProcessHistory>(ENDED_MAX);
  private running = 0;

  constructor(source: DashboardSource) {
    this.source = source;
  }

  /** The answers of the polled members, in member order. */
  list(): NodeAnswer[] {
    return [...this.answers.values()];
  }

  /** The figures of the polled processes and of those that have ended, oldest first. */
  histories(): ProcessHistory[] {
    const oldestMs = this.source.clock.nowMs() - HISTORY_SPAN_MS;
    for (const [key, { answeredMs }] of this.ended.entries()) if (answeredMs < oldestMs) this.ended.delete(key);
    const polled = this.list().flatMap((answer) => historyOf(answer) ?? []);
    // A worker that has only lost its lease comes back with the same figures.
    return [...new Map([...this.ended.entries(), ...polled.map((each) => [each.key, each] as const)]).values()];
  }

  /** Polls the directors and the least recently polled workers, and waits briefly for their answers. */
  async refresh(): Promise<void> {
    this.members = this.source.members();
    const members = sampleOfNodes(this.members);
    const present = new Map(members.map((member) => [`${member.role} ${member.id} ${member.address}`, member]));
    const before = new Map(this.answers);
    this.answers.clear();
    for (const [key, member] of present) {
      const known = before.get(key);
      this.answers.set(key, known === undefined ? newAnswer(member) : Object.assign(known, { member }));
    }
    for (const [key, answer] of before) if (!present.has(key)) this.keepFigures(answer);
    const nowMs = this.source.clock.nowMs();
    const due = this.list()
      .filter(({ isPending }) => !isPending)
      .sort(
        (a, b) => Number(b.member.role === 'director') - Number(a.member.role === 'director') || a.askedMs - b.askedMs,
      )
      .slice(0, Math.max(0, ASKED_MAX - this.running));
    const isFirst = due.some((answer) => !isRecent(answer, nowMs) && answer.error === undefined);
    const asking = Promise.all(due.map((answer) => this.ask(answer, nowMs)));
    await waitAtMost(this.source.clock, isFirst ? TIMEOUT_MS : GRACE_MS, asking);
  }

  private keepFigures(answer: NodeAnswer): void {
    const figures = historyOf(answer);
    if (figures !== undefined && figures.history.load.length > 0) this.ended.set(figures.id, figures.key, figures);
  }

  private async ask(answer: NodeAnswer, nowMs: number): Promise<void> {
    const { source } = this;
    const { id, role, address } = answer.member;
    answer.askedMs = nowMs;
    if (id === source.id && role === 'director') {
      accept(answer, nowMs, source.activity(), source.status());
      return;
    }
    answer.isPending = true;
    this.running += 1;
    let target: ChannelTarget | undefined;
    try {
      target = { address: parseAddress(address), role, id: nodeId(id) };
      const to = target;
      const options = { priority: 'control', timeoutMs: TIMEOUT_MS } as const;
      const asked = (method: typeof ACTIVITY) => source.channels.ask(to, method, {}, options);
      const [activity, status] = await Promise.all([
        asked(ACTIVITY).then(decodeNodeActivity),
        role === 'director' ? (asked(STATUS) as Promise<ClusterStatus>) : undefined,
      ]);
      const mismatch = status && clusterMismatch(status, source.status().clusterId);
      if (mismatch !== undefined) throw mismatch;
      if (answer.activity?.startedWallMs !== activity.startedWallMs) this.keepFigures(answer);
      accept(answer, source.clock.nowMs(), activity, status);
    } catch (error) {
      const silence = RpcError.from(error);
      answer.error = target === undefined ? silence : await reasonForSilence(source.channels, target, silence);
    } finally {
      answer.isPending = false;
      this.running -= 1;
    }
  }
}

function historyOf({ member: { id, role }, activity, answeredMs }: NodeAnswer): ProcessHistory | undefined {
  if (activity === undefined || answeredMs === undefined) return undefined;
  return { key: `${role} ${id} ${activity.startedWallMs}`, id, role, history: activity.history, answeredMs };
}

function newAnswer(member: ClusterMember): NodeAnswer {
  const nothing = { activity: undefined, previous: undefined, status: undefined, error: undefined };
  return { member, askedMs: 0, isPending: false, answeredMs: undefined, ...nothing };
}

/** An answer from before a time in which nobody looked says nothing about the node's present state or rates. */
function isRecent({ answeredMs }: NodeAnswer, nowMs: number): boolean {
  return answeredMs !== undefined && nowMs - answeredMs <= RECENT_MS;
}

function accept(answer: NodeAnswer, nowMs: number, activity: NodeActivity, status: ClusterStatus | undefined): void {
  const isSameProcess = answer.activity?.startedWallMs === activity.startedWallMs;
  answer.previous = isSameProcess && isRecent(answer, nowMs) ? answer.activity : undefined;
  Object.assign(answer, { answeredMs: nowMs, activity, status, error: undefined });
}

const ACTIVITY = methodRef(NodeService, 'activity');
const STATUS = methodRef(ClusterService, 'status');
const TIMEOUT_MS = 1_500;
/** Longer than it takes to poll all nodes of a large cluster. */
const RECENT_MS = 15_000;
/** How long to wait for late answers before showing the others. */
const GRACE_MS = 250;
/** The maximum number of concurrent polls. In a larger cluster each worker is polled less often. */
const ASKED_MAX = 64;
/** As many as are polled. Each takes about 20 kB. */
const ENDED_MAX = 200;
