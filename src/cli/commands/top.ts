import { setTimeout as wait } from 'node:timers/promises';
import type { Command } from 'commander';
import {
  type ClusterMember,
  type DirectorClient,
  type NodeAnswer,
  noDirectorAnswered,
  plural,
  type QueueStatus,
  sampleOfNodes,
} from '../../admin/index.js';
import { formatDuration } from '../../base/index.js';
import { type NodeStats, userCalls } from '../../node/index.js';
import { checkOneCluster, withDirectors } from '../connect-client.js';
import { EXIT_OK, errorLine, type Finish } from '../failure.js';
import { duration } from '../input/flags.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatCount, formatTable, orDash, type TableColumn } from '../output/format.js';
import { print, printJson } from '../output/print.js';
import type { ProgressOutput } from '../output/progress-line.js';
import { StopRequest } from '../serving/stop-request.js';
import { formatQueues } from './status.js';

interface TopFlags extends ConnectFlags {
  readonly interval: number;
  readonly once: boolean;
  readonly all: boolean;
}

export function addTop(program: Command, finish: Finish): void {
  const command = program
    .command('top')
    .description('Show calls, handler times and health of every node, and the queues, refreshed until Ctrl-C.')
    .option(
      '--interval <SECONDS>',
      'time between two updates; rates are averages over this time',
      duration('seconds', 0.1, 3_600),
      1,
    )
    .option('--all', 'query every node on a terminal too, not a sample of 200', false)
    .option('--once', 'measure over one interval, print the result and exit', false);
  addConnect(command).action((flags: TopFlags) => finish(runTop(flags)));
}

async function runTop(flags: TopFlags): Promise<number> {
  return await withDirectors(flags, async (directors, timeoutMs) => {
    await checkOneCluster(directors, flags);
    const stop = new StopRequest();
    try {
      return await watch(directors, flags, timeoutMs, stop.signal);
    } finally {
      stop.release();
    }
  });
}

async function watch(
  directors: DirectorClient,
  flags: TopFlags,
  answerMs: number,
  signal: AbortSignal,
): Promise<number> {
  const rows = new NodeRows();
  const nodes = new ShownNodes(directors, showsSample(flags));
  const measure = async (timeoutMs: number): Promise<NodeRow[]> => {
    try {
      const answers = await directors.nodes(
        { timeoutMs: ANSWER_TIMEOUT_MS, signal },
        await nodes.list(timeoutMs, performance.now()),
      );
      return await withQueues(rows.next(answers), directors);
    } catch (error) {
      throw noDirectorAnswered(error, flags.connect);
    }
  };
  const pause = () => wait(flags.interval * 1_000, undefined, { signal }).catch(() => undefined);

  // A failure of the first measurement always ends the command. The live screen shows later failures and continues.
  let latest = await measure(answerMs);
  if (flags.once) {
    await pause();
    if (signal.aborted) return EXIT_OK;
    latest = await measure(answerMs);
    if (!signal.aborted) show(flags, latest);
    return EXIT_OK;
  }
  const screen = flags.json ? undefined : new LiveScreen();
  try {
    screen?.show(formatTop(latest, nodes.leftOut));
    while (!signal.aborted) {
      await pause();
      if (signal.aborted) break;
      try {
        latest = await measure(screen === undefined ? answerMs : ANSWER_TIMEOUT_MS);
        if (signal.aborted) break;
        if (screen === undefined) show(flags, latest);
        else screen.show(formatTop(latest, nodes.leftOut));
      } catch (error) {
        if (screen === undefined) throw error;
        screen.show(`${errorLine(error)}\n\n${formatTop(latest, nodes.leftOut)}`);
      }
    }
  } finally {
    screen?.end();
  }
  return EXIT_OK;
}

/** Scripts get every node. */
function showsSample({ all, once, json }: TopFlags): boolean {
  return process.stdout.isTTY === true && !all && !once && !json;
}

/** The nodes to query. A sample is reused for a while, because the list of a large cluster takes megabytes. */
export class ShownNodes {
  /** The number of workers that are not in the latest list. */
  leftOut = 0;
  private readonly directors: Pick<DirectorClient, 'members'>;
  private readonly isSampled: boolean;
  private shown: readonly ClusterMember[] = [];
  private listedMs = 0;

  constructor(directors: Pick<DirectorClient, 'members'>, isSampled: boolean) {
    this.directors = directors;
    this.isSampled = isSampled;
  }

  async list(timeoutMs: number, nowMs: number): Promise<readonly ClusterMember[]> {
    if (this.leftOut > 0 && nowMs - this.listedMs < SAMPLE_REUSE_MS) return this.shown;
    const members = await this.directors.members({ timeoutMs });
    this.shown = this.isSampled ? sampleOfNodes(members) : members;
    this.leftOut = members.length - this.shown.length;
    this.listedMs = nowMs;
    return this.shown;
  }
}

/**
 * Adds the queues to the row of the first director that answers. Every director knows the queues of the whole cluster.
 */
async function withQueues(rows: NodeRow[], directors: DirectorClient): Promise<NodeRow[]> {
  for (const row of rows) {
    if (row.role !== 'director' || row.state === 'silent') continue;
    const status = await directors.status(row.address, { timeoutMs: ANSWER_TIMEOUT_MS }).catch(() => undefined);
    if (status === undefined) continue;
    const { queues } = status;
    return queues === undefined ? rows : rows.map((each) => (each === row ? { ...row, queues } : each));
  }
  return rows;
}

function show({ json }: TopFlags, rows: readonly NodeRow[]): void {
  if (json) printJson(rows);
  else print(formatTop(rows));
}

/** One node as `flotilla top` shows it. Fields with unknown values are missing. */
export interface NodeRow {
  readonly id: string;
  readonly role: string;
  readonly address: string;
  /** `active`, `unready` or `draining` as reported by the node and the directors, or `silent` when it did not answer. */
  readonly state: 'active' | 'unready' | 'draining' | 'silent';
  /** Score of the failure detector: 1 is healthy, 0 is not. */
  readonly health?: number;
  /** In-flight calls of the data and bulk classes. Control calls, such as this command's own, are excluded. */
  readonly inFlight?: number;
  /** Data and bulk calls started per second since the previous answer. */
  readonly callsPerS?: number;
  /** Data and bulk calls that failed per second since the previous answer. */
  readonly failuresPerS?: number;
  /** Median handler time over the last few seconds, in the class with more calls. */
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  /** Event-loop delay. */
  readonly loopP99Ms?: number;
  readonly uptimeMs?: number;
  /** The queues of the whole cluster, in the row of one director. */
  readonly queues?: readonly QueueStatus[];
  /** The reason why the node is `silent`. */
  readonly error?: { readonly code: string; readonly reason: string; readonly message: string };
}

/** Converts node answers into rows. Rates are computed between consecutive answers, using each node's own clock. */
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
  const { loopDelayMs } = stats;
  const { inFlight, latency } = userCalls(stats);
  const state = member.state === 'active' && member.unready !== undefined ? 'unready' : member.state;
  return {
    ...commonOf(answer),
    state: stats.isDraining ? 'draining' : state,
    inFlight,
    ...ratesOf(stats, before),
    ...latency,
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
  // A restart resets the counters.
  const hasRestarted = stats.uptimeMs <= before.uptimeMs;
  const seconds = (stats.uptimeMs - (hasRestarted ? 0 : before.uptimeMs)) / 1_000;
  const rate = (count: 'started' | 'failed'): number =>
    (userCalls(stats)[count] - (hasRestarted ? 0 : userCalls(before)[count])) / seconds;
  return { callsPerS: rate('started'), failuresPerS: rate('failed') };
}

/** The rows as text: a summary of the cluster, its queues, and a table with a line for each node. */
export function formatTop(rows: readonly NodeRow[], leftOut = 0): string {
  const queues = formatQueues(rows.flatMap((row) => row.queues ?? []));
  const note = leftOut === 0 ? '' : `\nThis sample omits ${plural(leftOut, 'worker')}; --all queries every node.`;
  return [summaryOf(rows) + note, ...queues, formatTable(COLUMNS, rows)].join('\n\n');
}

function summaryOf(rows: readonly NodeRow[]): string {
  const count = (role: string): number => rows.filter((row) => row.role === role).length;
  const silent = rows.filter(({ state }) => state === 'silent').length;
  const workers = rows.filter(({ role }) => role === 'worker');
  const rates = workers.flatMap(({ callsPerS }) => (callsPerS === undefined ? [] : [callsPerS]));
  const parts = [
    plural(count('director'), 'director'),
    plural(count('worker'), 'worker'),
    ...(silent === 0 ? [] : [`${silent} silent`]),
    `${formatCount(sum(workers.map(({ inFlight }) => inFlight ?? 0)))} calls in flight`,
    ...(rates.length === 0 ? [] : [`${rateText(sum(rates))} calls/s`]),
  ];
  return parts.join(', ');
}

const COLUMNS: readonly TableColumn<NodeRow>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'ROLE', value: ({ role }) => role },
  { title: 'STATE', value: ({ state, error }) => (error === undefined ? state : `${state} (${error.reason})`) },
  { title: 'HEALTH', value: ({ health }) => orDash(health, (score) => score.toFixed(2)), align: 'right' },
  {
    title: 'IN FLIGHT',
    value: ({ inFlight }) => orDash(inFlight, formatCount),
    align: 'right',
  },
  { title: 'CALLS/S', value: ({ callsPerS }) => orDash(callsPerS, rateText), align: 'right' },
  { title: 'FAILED/S', value: ({ failuresPerS }) => orDash(failuresPerS, rateText), align: 'right' },
  { title: 'P50 MS', value: ({ p50Ms }) => orDash(p50Ms, msText), align: 'right' },
  { title: 'P99 MS', value: ({ p99Ms }) => orDash(p99Ms, msText), align: 'right' },
  { title: 'LOOP P99 MS', value: ({ loopP99Ms }) => orDash(loopP99Ms, msText), align: 'right' },
  { title: 'UPTIME', value: ({ uptimeMs }) => orDash(uptimeMs, formatDuration), align: 'right' },
  { title: 'ADDRESS', value: ({ address }) => address },
];

function rateText(perSecond: number): string {
  return perSecond >= 100 || perSecond === 0 ? formatCount(Math.round(perSecond)) : perSecond.toFixed(1);
}

function msText(ms: number): string {
  return ms >= 100 ? formatCount(Math.round(ms)) : ms.toFixed(ms >= 1 ? 1 : 3);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/**
 * Displays text that each update replaces. On a terminal it uses the alternate screen, so that the previous content is
 * restored at the end. Elsewhere updates are appended.
 */
export class LiveScreen {
  private readonly output: ProgressOutput;
  private drawn = false;

  constructor(output: ProgressOutput = process.stdout) {
    this.output = output;
  }

  show(text: string): void {
    const { output } = this;
    if (output.isTTY !== true) {
      output.write(`${this.drawn ? '\n' : ''}${text}\n`);
      this.drawn = true;
      return;
    }
    const columns = output.columns ?? 80;
    const lines = text.split('\n').slice(0, (output.rows ?? 24) - 1);
    const begin = this.drawn ? '' : ENTER_ALTERNATE_SCREEN + HIDE_CURSOR;
    this.drawn = true;
    output.write(
      `${begin}${HOME}${lines.map((line) => `${line.slice(0, columns)}${CLEAR_LINE_END}`).join('\n')}${CLEAR_BELOW}`,
    );
  }

  /** Restores the previous content of the terminal. */
  end(): void {
    if (this.drawn && this.output.isTTY === true) this.output.write(SHOW_CURSOR + LEAVE_ALTERNATE_SCREEN);
    this.drawn = false;
  }
}

/** A node that takes longer to answer is shown as `silent`. */
const ANSWER_TIMEOUT_MS = 2_000;
const SAMPLE_REUSE_MS = 10_000;
const ENTER_ALTERNATE_SCREEN = '\u001b[?1049h';
const LEAVE_ALTERNATE_SCREEN = '\u001b[?1049l';
const HIDE_CURSOR = '\u001b[?25l';
const SHOW_CURSOR = '\u001b[?25h';
const HOME = '\u001b[H';
const CLEAR_LINE_END = '\u001b[K';
const CLEAR_BELOW = '\u001b[J';
