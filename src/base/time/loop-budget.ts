import type { Clock } from './clock.js';

/**
 * Returns a traffic class's share of event-loop time. Everything that uses the same clock shares one event loop, and
 * with it one budget of {@link ITERATION_MS} per iteration.
 *
 * Deferrable work asks the budget for the length of its slice, and reports the time that it took. Alone, each kind of
 * work gets its full slice. When the sum exceeds the budget, all slices of a class shrink in proportion from the next
 * iteration on. Control work, such as a heartbeat, has no slice and never waits for one: it waits for at most one
 * iteration.
 */
export function loopBudget(clock: Clock, trafficClass: 'data' | 'bulk'): LoopBudget {
  let scheduler = schedulers.get(clock);
  if (scheduler === undefined) {
    scheduler = new LoopScheduler(clock);
    schedulers.set(clock, scheduler);
  }
  return scheduler[trafficClass];
}

/** The time of one traffic class. */
export interface LoopBudget {
  /** How long this kind of work may run now. It always does at least one step, so that nothing starves. */
  sliceMs(work: SlicedWork): number;
  /** Reports time that the work took. Work that runs within another slice is reported with that slice. */
  spend(work: SlicedWork, ms: number): void;
}

export type SlicedWork = keyof typeof SLICES_MS;

/**
 * The full slices, per iteration of the event loop. A call spans several iterations, so longer slices delay every
 * call.
 */
const SLICES_MS = {
  /** Datagrams of one peer as they arrive. Enough for several hundred that cause no work. */
  peerDatagrams: 1,
  /** Datagrams of all peers that had to wait. */
  datagramBacklog: 3,
  /** The first flights of inbound handshakes. */
  handshakes: 3,
  /** Reading the streams of one connection, handlers included. */
  streamReads: 1,
  /** Handlers of the calls in a server's backlog. */
  handlers: 4,
  /** Reading and sending for all connections of one peer. */
  peerConnections: 2,
  /** Receiving large datagrams on one socket, or sending on one connection. */
  transfer: 0.5,
  /** Keep-alives and timeouts of all connections of a socket. */
  housekeeping: 3,
  /** All Raft groups except the metadata group. */
  raftGroups: 5,
  /** Range reads and watch histories of the metadata. */
  metadataReads: 2,
  /** Large chunks from etcd clients. The calls in a chunk take several times as long as parsing it. */
  etcdChunks: 0.5,
  /** The requests of one etcd stream. */
  etcdRequests: 0.5,
  /** HTTP/1.1 requests. */
  http: 2,
  /** A long computation, such as a snapshot. With shorter slices, the pauses between them would dominate. */
  background: 10,
} as const;

/** The budget of one iteration for all sliced work. */
const ITERATION_MS = 10;
/** The share guaranteed to bulk when data is saturated. Either class may use what the other leaves. */
const BULK_MS = 2.5;
/** Slices shrink to no less than this fraction. Below it, the fixed cost of an iteration would dominate. */
const SCALE_MIN = 0.25;
/** Less work than this is carried over to the next iteration, so that a lightly loaded process pays for no callback. */
const CARRY_OVER_MS = 0.5;

const schedulers = new WeakMap<Clock, LoopScheduler>();

/** Divides each iteration between the two classes. */
class LoopScheduler {
  readonly data = new ClassBudget(() => this.awaitEnd());
  readonly bulk = new ClassBudget(() => this.awaitEnd());
  private readonly clock: Clock;
  private isAwaiting = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  private awaitEnd(): void {
    if (this.isAwaiting) return;
    this.isAwaiting = true;
    if (this.clock.defer === undefined) this.clock.setTimer(0, this.endIteration, { unref: true });
    else this.clock.defer(this.endIteration);
  }

  private readonly endIteration = (): void => {
    const { data, bulk } = this;
    this.isAwaiting = false;
    const dataMs = ITERATION_MS - Math.min(bulk.spentMs, BULK_MS);
    const bulkMs = ITERATION_MS - Math.min(data.spentMs, ITERATION_MS - BULK_MS);
    data.fitInto(dataMs);
    bulk.fitInto(bulkMs);
  };
}

class ClassBudget implements LoopBudget {
  /** The time reported in this iteration. */
  spentMs = 0;
  private scale = 1;
  private readonly requestRescale: () => void;

  constructor(requestRescale: () => void) {
    this.requestRescale = requestRescale;
  }

  sliceMs(work: SlicedWork): number {
    return SLICES_MS[work] * this.scale;
  }

  spend(work: SlicedWork, ms: number): void {
    // One step that overruns its slice, such as a slow handler, would not become shorter with the slices.
    this.spentMs += Math.min(ms, this.sliceMs(work));
    if (this.spentMs >= CARRY_OVER_MS) this.requestRescale();
  }

  /** Scales the next iteration's slices so that this iteration's work would have taken `allowedMs`. */
  fitInto(allowedMs: number): void {
    this.scale = Math.max(SCALE_MIN, Math.min(1, (this.scale * allowedMs) / this.spentMs));
    this.spentMs = 0;
  }
}
