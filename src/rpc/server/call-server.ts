import { CLOSE_CODES, type LimitLog } from '../../base/index.js';
import type { Connection, TrafficClass } from '../../transport/index.js';
import type { AccessPolicy } from '../access-policy.js';
import type { ClassLatency } from '../latency.js';
import type { AbandonedHandlers } from './abandoned-handlers.js';
import type { RootContext } from './async-context.js';
import type { Backlog } from './backlog.js';
import type { CallSlots } from './call-slots.js';
import type { DrainedCall, DrainSignals } from './drain-signals.js';
import type { FailureLog } from './failure-log.js';
import type { MethodTable } from './method-table.js';
import type { ServerCounters, ServerOptions } from './options.js';
import type { SlotGrants } from './slot-grants.js';

/** Where calls come from: a connection, or this process. */
export interface CallOrigin extends Pick<Connection, 'remote' | 'protocol' | 'earlyData' | 'unsentBytes' | 'rttMs'> {
  readonly close?: Connection['close'];
  /** @internal */
  readonly standing?: Connection['standing'];
}

/** The part of the server that the calls of its connections use. */
export interface CallServer
  extends Pick<ServerOptions, 'identity' | 'clock' | 'logger' | 'limits' | 'compressor' | 'requestMemory'> {
  /** @internal */
  readonly limitLog: LimitLog;
  /** @internal */
  readonly failureLog: FailureLog;
  /** @internal */
  readonly drainSignals: Pick<DrainSignals<DrainedCall>, 'create' | 'forget' | 'abortOne'>;
  /** The calls of each open connection. @internal */
  readonly callers: Set<{ waitingMethods(): Iterable<string> }>;
  readonly access: AccessPolicy;
  readonly methods: MethodTable;
  readonly slots: CallSlots;
  readonly grants: SlotGrants;
  readonly backlog: Backlog;
  readonly rootContext: RootContext;
  readonly abandoned: AbandonedHandlers;
  readonly counters: ServerCounters;
  /** How long the handlers of unary calls took. */
  readonly handlerLatency: ClassLatency;
  readonly clientFor: NonNullable<ServerOptions['clientFor']>;
  readonly draining: boolean;
  /** Whether work outside handlers, such as the run of a schedule, may still call this worker through its own client. @internal */
  readonly hasBackgroundWork?: boolean;
  /** Why the application's methods accept no calls. */
  readonly unready?: string | undefined;
  /** The number of in-flight calls, but at most 65,535, as it is sent with every reply. */
  readonly load: number;
  /** Counts a call that was answered with an error. */
  countFailure(trafficClass: TrafficClass): void;
  /** Counts a call that begins (1) or ceases (-1) to wait for its first message. @internal */
  countAwaitedMessage(by: 1 | -1): void;
  /** Counts a handler that starts (1) or has ended (-1). */
  countHandler(by: 1 | -1, trafficClass: TrafficClass): void;
}

/** Closes a connection whose client has violated the protocol, and counts it. */
export function closeForViolation({ counters }: CallServer, origin: CallOrigin, what: string): void {
  counters.violations++;
  origin.close?.(CLOSE_CODES.PROTOCOL_VIOLATION, what);
}
