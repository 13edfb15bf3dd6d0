import { type Clock, LatencyHistogram, type LoopMeter, type Timer } from '../base/index.js';
import { INTERNAL_PREFIX, type MethodLatency, type MethodOutcomes, type RpcServer } from '../rpc/index.js';
import type { NodeEndpoint, TrafficClass } from '../transport/index.js';
import type { NodeActivity, NodeHistory, NodePath } from './activity.js';
import { RecentOutcomes } from './activity-outcomes.js';

export interface ActivitySources {
  readonly server: () => Pick<RpcServer, 'counters' | 'handlerLatency'> & {
    readonly methods: Pick<RpcServer['methods'], 'latencies'> & { outcomes(): readonly MethodOutcomes[] };
  };
  readonly endpoint: Pick<NodeEndpoint, 'counters' | 'identity' | 'issuerExpiry' | 'transportStatus'>;
  readonly bulkEndpoint: Pick<NodeEndpoint, 'counters'> | undefined;
  readonly clock: Pick<Clock, 'nowMs' | 'wallMs' | 'setTimer'>;
  readonly loop?: LoopMeter | undefined;
  /** How long the event loop of the process has been busy since its start, in milliseconds. */
  readonly busyMs?: (() => number) | undefined;
  readonly paths?: ((countMax: number) => readonly NodePath[]) | undefined;
  /** Latency histograms of Raft groups, by group name and kind of work. */
  readonly groups?: (() => readonly GroupWork[]) | undefined;
}

export interface GroupWork {
  readonly group: string;
  readonly work: string;
  readonly latency: LatencyHistogram;
}

type HistoryColumn = Exclude<keyof NodeHistory, 'stepMs' | 'ageMs'>;

/**
 * Records a node's activity over the last hour, in 240 steps of 15 seconds. It adds no cost per call: a timer samples
 * existing counters. It uses about 20 kB, plus a little for each method that is called.
 */
export class ActivityLog {
  private readonly sources: ActivitySources;
  private readonly columns = Object.fromEntries(COLUMNS.map((name) => [name, []])) as unknown as Record<
    HistoryColumn,
    number[]
  >;
  private readonly methods = new RecentLatencies<MethodLatency>(({ method, trafficClass, code }) => {
    return `${method} ${trafficClass} ${code}`;
  });
  private readonly groups = new RecentLatencies<GroupWork>(({ group, work }) => `${group} ${work}`);
  private readonly outcomes = new RecentOutcomes(STEP_MS);
  private readonly startedWallMs: number;
  /** The totals and the handler times at the last step. */
  private before: Totals | undefined;
  private handlersBefore = new LatencyHistogram();
  private lastMs: number;
  private steps = 0;
  private timer: Timer | undefined;

  constructor(sources: ActivitySources) {
    this.sources = sources;
    this.startedWallMs = sources.clock.wallMs();
    this.lastMs = sources.clock.nowMs();
    this.wait();
  }

  /** @param hasMessages whether to include the texts of errors, which only administrators may see */
  report(hasMessages = false): Omit<NodeActivity, 'stats'> {
    const { clock, endpoint, server, paths, groups } = this.sources;
    const notAfterMs = endpoint.identity?.notAfterMs;
    const transport = endpoint.transportStatus?.();
    return {
      startedWallMs: this.startedWallMs,
      ...(notAfterMs === undefined ? {} : { certificateNotAfterMs: notAfterMs }),
      ...(endpoint.issuerExpiry === undefined ? {} : { issuerExpiry: endpoint.issuerExpiry }),
      ...(transport === undefined ? {} : { transport }),
      history: { stepMs: STEP_MS, ageMs: Math.max(0, clock.nowMs() - this.lastMs), ...this.columns },
      methods: this.methodsOf(server().methods.latencies()),
      recentCalls: this.outcomes.report(server().methods.outcomes(), clock.wallMs(), hasMessages).slice(0, METHODS_MAX),
      groups: this.groups.since(groups?.() ?? []).map(({ of: { group, work }, latency }) => {
        return { group, work, durations: latency.snapshot() };
      }),
      paths: paths?.(PATHS_MAX) ?? [],
    };
  }

  close(): void {
    this.timer?.cancel();
  }

  private wait(): void {
    this.timer = this.sources.clock.setTimer(STEP_MS, () => this.step(), { unref: true });
  }

  private step(): void {
    const { clock, loop, server, groups } = this.sources;
    const nowMs = clock.nowMs();
    const totals = this.totals();
    const growth = (name: keyof Totals): number => Math.max(0, totals[name] - (this.before?.[name] ?? 0));
    const { data, bulk } = server().handlerLatency;
    const handlers = copyOf(data);
    handlers.merge(bulk);
    const recent = copyOf(handlers);
    recent.subtract(this.handlersBefore);
    const gauges = {
      p50Ms: recent.percentile(50),
      p99Ms: recent.percentile(99),
      load: Math.min(1, growth('busyMs') / Math.max(1, nowMs - this.lastMs)),
      delayMs: Math.max(0, loop?.delayMs(nowMs)?.maxMs ?? 0),
    };
    for (const name of COUNTERS) this.append(name, growth(name));
    for (const name of GAUGES) this.append(name, gauges[name]);
    this.outcomes.step(server().methods.outcomes(), clock.wallMs());
    this.before = totals;
    this.handlersBefore = handlers;
    this.lastMs = nowMs;
    this.steps += 1;
    if (this.steps % WINDOW_STEPS === 0) {
      this.methods.advance(server().methods.latencies());
      this.groups.advance(groups?.() ?? []);
    }
    this.wait();
  }

  private append(name: HistoryColumn, value: number): void {
    const column = this.columns[name];
    column.push(value);
    if (column.length > STEPS_MAX) column.shift();
  }

  private totals(): Totals {
    const { server, busyMs } = this.sources;
    const { counters } = server();
    return {
      control: counters.controlCallsStarted,
      data: counters.dataCallsStarted,
      bulk: counters.bulkCallsStarted,
      failed: counters.dataCallsFailed + counters.bulkCallsFailed,
      controlBytes: this.bytesOf('control'),
      dataBytes: this.bytesOf('data'),
      bulkBytes: this.bytesOf('bulk'),
      busyMs: busyMs?.() ?? 0,
    };
  }

  /** The streams of a class may use both sockets. */
  private bytesOf(trafficClass: TrafficClass): number {
    const { endpoint, bulkEndpoint } = this.sources;
    const of = ({ counters }: Pick<NodeEndpoint, 'counters'>): number =>
      counters[`${trafficClass}BytesSent`] + counters[`${trafficClass}BytesReceived`];
    return of(endpoint) + (bulkEndpoint === undefined ? 0 : of(bulkEndpoint));
  }

  /** Adds up the classes and codes of each method. */
  private methodsOf(all: readonly MethodLatency[]): NodeActivity['methods'] {
    const sums = new Map<string, { failed: number; latency: LatencyHistogram }>();
    for (const { of, latency } of this.methods.since(all)) {
      if (of.method.startsWith(INTERNAL_PREFIX)) continue;
      const sum = sums.getOrInsertComputed(of.method, () => ({ failed: 0, latency: new LatencyHistogram() }));
      sum.latency.merge(latency);
      if (of.code !== 'OK') sum.failed += latency.count;
    }
    return [...sums].slice(0, METHODS_MAX).map(([method, { failed, latency }]) => {
      return { method, failed, buckets: latency.filled() };
    });
  }
}

type Totals = Readonly<Record<(typeof COUNTERS)[number] | 'busyMs', number>>;

/** The columns that hold how much a total has grown in each step. */
const COUNTERS = ['control', 'data', 'bulk', 'failed', 'controlBytes', 'dataBytes', 'bulkBytes'] as const;
const GAUGES = ['p50Ms', 'p99Ms', 'load', 'delayMs'] as const;
const COLUMNS = [...COUNTERS, ...GAUGES];
const STEP_MS = 15_000;
/** One hour. */
const STEPS_MAX = 240;
/** Method latencies cover the last 5 to 10 minutes. */
const WINDOW_STEPS = 20;
const METHODS_MAX = 2_048;
const PATHS_MAX = 256;

/**
 * Derives recent latencies from cumulative histograms, by subtracting their state of one or two windows ago. It saves
 * that state only when a window ends.
 */
class RecentLatencies<T extends { readonly latency: LatencyHistogram }> {
  private readonly keyOf: (item: T) => string;
  private atWindowStart: ReadonlyMap<string, LatencyHistogram> = new Map();
  private atPreviousStart: ReadonlyMap<string, LatencyHistogram> = new Map();

  constructor(keyOf: (item: T) => string) {
    this.keyOf = keyOf;
  }

  /** Returns the samples added since the start of the previous window. Items without new samples are omitted. */
  since(items: readonly T[]): { readonly of: T; readonly latency: LatencyHistogram }[] {
    return items.flatMap((of) => {
      const latency = copyOf(of.latency);
      const before = this.atPreviousStart.get(this.keyOf(of));
      if (before !== undefined) latency.subtract(before);
      return latency.count > 0 ? [{ of, latency }] : [];
    });
  }

  /** Begins a new window. */
  advance(items: readonly T[]): void {
    this.atPreviousStart = this.atWindowStart;
    this.atWindowStart = new Map(items.map((item) => [this.keyOf(item), copyOf(item.latency)]));
  }
}

function copyOf(latency: LatencyHistogram): LatencyHistogram {
  const copy = new LatencyHistogram();
  copy.merge(latency);
  return copy;
}
