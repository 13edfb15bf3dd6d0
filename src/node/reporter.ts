import type { NodeId } from '../base/index.js';
import { ClassLatency, type RpcServer } from '../rpc/index.js';
import type { TrafficClass } from '../transport/index.js';
import type { NodeActivity } from './activity.js';
import { ActivityLog, type ActivitySources } from './activity-log.js';
import type { ClassStats, NodeStats } from './stats.js';

export interface NodeReporterDependencies extends Omit<ActivitySources, 'server'> {
  readonly identity: { readonly id: NodeId; readonly role: NodeStats['role'] };
  readonly server: () => ReturnType<ActivitySources['server']> &
    Pick<RpcServer, 'inFlight' | 'inFlightOf' | 'draining' | 'connectionCount'>;
}

/** Builds the reports for `flotilla.node`. Between requests it only maintains its {@link ActivityLog}. */
export class NodeReporter {
  private readonly deps: NodeReporterDependencies;
  private readonly startedAtMs: number;
  /** Copy of the handler times at the start of the current window. */
  private atWindowStart = new ClassLatency();
  /** Copy of the handler times at the start of the previous window. */
  private atPreviousStart = new ClassLatency();
  private windowStartMs: number;
  private readonly log: ActivityLog;

  constructor(deps: NodeReporterDependencies) {
    this.deps = deps;
    this.startedAtMs = deps.clock.nowMs();
    this.windowStartMs = this.startedAtMs;
    this.log = new ActivityLog(deps);
  }

  /** @param hasMessages as for {@link ActivityLog.report} */
  activity(hasMessages = false): NodeActivity {
    return { stats: this.report(), ...this.log.report(hasMessages) };
  }

  close(): void {
    this.log.close();
  }

  report(): NodeStats {
    const { identity, clock, loop } = this.deps;
    const server = this.deps.server();
    const nowMs = clock.nowMs();
    const recent = this.recent(server.handlerLatency, nowMs);
    const ofClass = (trafficClass: TrafficClass): ClassStats => ({
      inFlight: server.inFlightOf(trafficClass),
      started: server.counters[`${trafficClass}CallsStarted`],
      failed: server.counters[`${trafficClass}CallsFailed`],
      handlerMs: server.handlerLatency[trafficClass].snapshot(),
      recentHandlerMs: recent[trafficClass].snapshot(),
    });
    const loopDelayMs = loop?.delayMs(nowMs);
    return {
      id: identity.id,
      role: identity.role,
      uptimeMs: nowMs - this.startedAtMs,
      isDraining: server.draining,
      connections: server.connectionCount,
      inFlight: server.inFlight,
      calls: { control: ofClass('control'), data: ofClass('data'), bulk: ofClass('bulk') },
      ...(loopDelayMs === undefined ? {} : { loopDelayMs }),
    };
  }

  /** Returns the handler times since the start of the previous window. */
  private recent(total: ClassLatency, nowMs: number): ClassLatency {
    const recent = copyOf(total);
    recent.subtract(this.atPreviousStart);
    if (nowMs - this.windowStartMs >= WINDOW_MS) {
      this.atPreviousStart = this.atWindowStart;
      this.atWindowStart = copyOf(total);
      this.windowStartMs = nowMs;
    }
    return recent;
  }
}

function copyOf(latency: ClassLatency): ClassLatency {
  const copy = new ClassLatency();
  copy.merge(latency);
  return copy;
}

const WINDOW_MS = 10_000;
