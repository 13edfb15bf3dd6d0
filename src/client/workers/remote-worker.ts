import { hashId, type NodeId } from '../../base/index.js';
import { type Liveness, type WorkerRecord, workerWeight } from '../../registry/index.js';
import {
  hasStreamResult,
  type MethodRef,
  type NodeChannel,
  type NodeChannelState,
  readUnready,
} from '../../rpc/index.js';
import { OpenStreams } from '../balancing/load.js';
import { type Evidence, type Standing, standingOf } from '../balancing/standing.js';
import { type Candidate, USABILITY, type Usability } from '../balancing/strategy.js';
import { newOutlierRecord, type OutlierRecord } from './outlier-detection.js';

/** An in-flight attempt of a unary call. */
export interface UnaryAttempt {
  /** The index of the attempt in its worker's list. Only `RemoteWorker` uses it. */
  listIndex: number;
  /** Called periodically while the worker is unresponsive. */
  rescue(): void;
  /** Called periodically while the handshake with the worker is overdue. Returns false if no worker could take over. */
  moveIfUnsent?(): boolean;
}

/** The expiry of a worker's lease. */
export interface Lapse {
  /** The clock time of the expiry. */
  readonly atMs: number;
  /** The time since then that counts towards `balancing.lapsedMsMax`. */
  ageMs: number;
}

/** A client's own findings about a worker that the cluster has given up on. */
export interface Demotion {
  evidence: Evidence;
  /** How many attempts in a row to reach the worker had timed out before. */
  readonly timeouts: number;
  /** The earliest clock time for the next attempt. */
  readonly retryAtMs: number;
}

/** What all workers of a client share. */
export interface WorkerHost {
  /** The id of the worker that this client belongs to, if any. */
  readonly ownId?: NodeId | undefined;
  /** Creates the channel to a worker. */
  open(worker: RemoteWorker): NodeChannel;
  /** Whether the client is at its connection limit, and all its connections are in use. */
  isSaturated(): boolean;
  /** Called when a worker's `usability` has risen, so that calls that wait for a worker try again. */
  onUsable(worker: RemoteWorker): void;
}

/**
 * One running instance of a worker as this client sees it: its registry record, the channel to it, and the figures that
 * balancing strategies read. The figures change with every call, so they are plain fields.
 */
export class RemoteWorker implements Candidate {
  record: WorkerRecord;
  /** Whether any of its methods has a `queueTimeoutMs`. If none does, a call need not look up its own. */
  readonly hasQueueTimeouts: boolean;
  /** The channel, if the client has one. In a large cluster, most workers never need one. */
  openChannel: NodeChannel | undefined = undefined;
  readonly outlier: OutlierRecord = newOutlierRecord();
  readonly hash: number;
  zone: string | undefined;
  outstanding = 0;
  /** @internal */
  slotsToRequest = 0;
  /** The part of `outstanding` that is not sent until the worker has answered a ping. */
  callsAwaitingPing = 0;
  othersLoad = 0;
  readonly streams = new OpenStreams();
  reportedLoad: number | undefined = undefined;
  weight = 1;
  capacity: number;
  standing: Standing;
  /** The tier of `standing`, as strategies read it. */
  usability: Usability;
  /** The number of calls that were sent to the worker; every attempt counts. */
  calls = 0;
  /**
   * The number of calls that the worker has answered, with a result or an error. It grows while the worker is alive.
   */
  answers = 0;
  /** The worker has left or was replaced: it gets no new calls and finishes its in-flight ones. */
  retired = false;
  /** The worker has not answered this client's ping. */
  suspected = false;
  /** The verdict of the cluster's failure detector. */
  liveness: Liveness = 'alive';
  /** Set while the worker is not in the registry because its lease has expired. */
  lapse: Lapse | undefined = undefined;
  /** Set while the worker has lapsed or its `liveness` is `failed`. */
  demotion: Demotion | undefined = undefined;
  /** The methods that have a running handler while one of them blocks the worker's event loop; otherwise `undefined`. */
  busyWith: readonly string[] | undefined = undefined;
  /** Why the worker takes no new calls, according to the latest report from the registry or from the worker itself. */
  unready: string | undefined;
  /** Whether a handshake that a call has caused is running, and is not overdue. */
  isDialing = false;
  /** Whether the last such handshake has become overdue. */
  isDialOverdue = false;
  /** For how many of the client's checks the current handshake has been running, whatever has caused it. */
  handshakeChecks = 0;
  /** Whether queued calls have a request for slots at the worker. */
  isAskedForSlots = false;
  /** Whether a call waits for the outcome of a ping. */
  isProbed = false;
  /** Whether the worker has left a subset and had no call since, so that its connection is not needed. */
  isReleased = false;
  /** When the worker was last seen to be in use or in a subset. */
  usedMs = Number.NEGATIVE_INFINITY;
  /** When the last result or error arrived. */
  answeredMs = Number.NEGATIVE_INFINITY;
  /** When the last result arrived. */
  succeededMs = Number.NEGATIVE_INFINITY;
  /** Until then, the worker gets no hedges, rescues or calls that others have shed, because it has shed one itself. */
  overloadedUntilMs = Number.NEGATIVE_INFINITY;
  /** When the worker appeared, for its slow start; `-Infinity` if it was there before this client connected. */
  readonly knownSinceMs: number;
  /** The in-flight unary calls, in no particular order. */
  private readonly unaryCalls: UnaryAttempt[] = [];
  private readonly host: WorkerHost;

  constructor(record: WorkerRecord, knownSinceMs: number, host: WorkerHost) {
    this.record = record;
    this.knownSinceMs = knownSinceMs;
    this.host = host;
    this.unready = readUnready(record);
    this.hasQueueTimeouts = record.methods.some(({ queueTimeoutMs }) => queueTimeoutMs !== undefined);
    this.hash = hashId(record.id);
    this.zone = zoneOf(record);
    this.capacity = workerWeight(record.tags);
    this.standing = this.currentStanding();
    this.usability = USABILITY_OF[this.standing.tier];
  }

  /** The channel to the worker. It is created if necessary, and connects with its first call. */
  get channel(): NodeChannel {
    this.openChannel ??= this.host.open(this);
    return this.openChannel;
  }

  get connection(): NodeChannelState {
    return this.openChannel?.state ?? 'idle';
  }

  get isConnected(): boolean {
    return this.openChannel?.hello !== undefined;
  }

  get isOutOfReach(): boolean {
    return this.connection === 'idle' && this.host.isSaturated();
  }

  get rttMs(): number {
    return this.openChannel?.rttMs() ?? 0;
  }

  /** @internal */
  get hasPendingFrame(): boolean {
    return this.openChannel?.hasPendingFrame === true;
  }

  get latencyMs(): number {
    return this.openChannel?.latencyEwmaMs ?? 0;
  }

  /** Whether the connection is established, and a packet has arrived on it after this clock time. */
  hasRespondedSince(sinceMs: number): boolean {
    return this.openChannel?.hello !== undefined && this.openChannel.heardMs > sinceMs;
  }

  /** The same instance has re-registered with different tags, methods or state. */
  update(record: WorkerRecord): void {
    if (record.unready !== this.record.unready) this.unready = readUnready(record);
    this.record = record;
    this.zone = zoneOf(record);
    this.capacity = workerWeight(record.tags);
    this.refreshStanding();
  }

  /** Records what the worker itself has reported about its readiness. */
  setUnready(reason: string | undefined): void {
    this.unready = reason;
    this.refreshStanding();
  }

  /** Must be called when anything has changed that `standing` depends on. */
  refreshStanding(): void {
    const before = this.usability;
    this.standing = this.currentStanding();
    this.usability = USABILITY_OF[this.standing.tier];
    if (this.usability > before) this.host.onUsable(this);
  }

  keep(nowMs: number): void {
    this.isReleased = false;
    this.usedMs = nowMs;
  }

  release(): void {
    this.isReleased = true;
  }

  /** Forgets the channel and what the client has learnt over it. The next call creates a new one. */
  detachChannel(): void {
    this.openChannel = undefined;
    this.isReleased = false;
    this.suspected = false;
    this.forgetOthersLoad();
    this.reportedLoad = undefined;
    // Only the registry will report the recovery of a worker that is not connected.
    this.setUnready(this.unready === undefined ? undefined : readUnready(this.record));
  }

  forgetOthersLoad(): void {
    this.othersLoad = 0;
    this.streams.forgetOthers();
  }

  /** Must be called for a call of any kind that may be a stream, before it enters (1) or leaves (-1) `outstanding`. */
  countStream(by: 1 | -1, { name, definition }: MethodRef): void {
    if (hasStreamResult(definition.kind)) this.streams.count(by, name);
  }

  /** Counts a call that is about to be sent. One of `countAnswer` and `countEnd` must follow when it ends. */
  countStart(): void {
    this.outstanding += 1;
    this.calls += 1;
    this.isReleased = false;
  }

  /** Counts the end of a call that the worker has answered, with a result or an error. */
  countAnswer(): void {
    this.outstanding -= 1;
    this.answers += 1;
    const { peerLoad, peerStreams, heardMs } = this.channel;
    this.othersLoad = Math.max(peerLoad - this.outstanding, 0);
    if (peerStreams !== undefined) this.streams.update(peerStreams);
    const othersCalls = Math.max(this.othersLoad - this.streams.others, 0);
    const before = this.reportedLoad ?? othersCalls;
    this.reportedLoad = before + REPORT_WEIGHT * (othersCalls - before);
    // Reuses the channel's receive timestamp. Reading the clock again would cost more than all the metrics.
    this.answeredMs = heardMs;
  }

  /** Counts the end of a call without an answer: it was cancelled, timed out, was lost or could not be sent. */
  countEnd(): void {
    this.outstanding -= 1;
  }

  addCall(call: UnaryAttempt): void {
    call.listIndex = this.unaryCalls.length;
    this.unaryCalls.push(call);
  }

  removeCall(call: UnaryAttempt): void {
    const last = this.unaryCalls.pop();
    if (last === undefined || last === call) return;
    this.unaryCalls[call.listIndex] = last;
    last.listIndex = call.listIndex;
  }

  /** Sets whether the worker leaves this client's pings unanswered. Its calls are rescued when this becomes true. */
  setSuspected(suspected: boolean): void {
    if (this.suspected === suspected) return;
    this.suspected = suspected;
    this.refreshStanding();
    this.rescueCalls();
  }

  /** Lets the calls of an unresponsive worker look for another one. */
  rescueCalls(): void {
    if (this.connection === 'connecting' && (this.isDialOverdue || this.handshakeChecks > HANDSHAKE_CHECKS_MAX)) {
      let misses = 0;
      for (const call of [...this.unaryCalls]) if (call.moveIfUnsent?.() === false && ++misses >= MISSES_MAX) break;
    }
    if (this.standing.responds) return;
    for (const call of [...this.unaryCalls]) call.rescue();
  }

  private currentStanding(): Standing {
    const isDraining = this.record.state === 'draining' || this.openChannel?.peerDraining === true;
    const isOwn = this.record.id === this.host.ownId;
    return standingOf({
      isExcluded: this.retired || this.unready !== undefined || this.outlier.ejectedUntilMs !== 0,
      isDraining: isDraining && !isOwn,
      isLastResort: isDraining && isOwn,
      hasLapsed: this.lapse !== undefined,
      liveness: this.liveness,
      evidence: this.demotion?.evidence,
      connection: this.connection,
      isDialing: this.isDialing,
      isSuspected: this.suspected,
    });
  }
}

const USABILITY_OF: Record<Standing['tier'], Usability> = {
  healthy: USABILITY.alive,
  confirmed: USABILITY.suspected,
  suspected: USABILITY.suspected,
  unusable: USABILITY.failed,
};
/** The weight of the latest report in `reportedLoad`. */
const REPORT_WEIGHT = 0.25;
/** Looking for another worker in vain can visit all workers, so it is not done for every waiting call. */
const MISSES_MAX = 4;

function zoneOf(record: WorkerRecord): string | undefined {
  return Object.hasOwn(record.tags, 'zone') ? record.tags.zone : undefined;
}

/**
 * A handshake may take as long as a connected worker may be silent before it is suspected: about a second. The unary
 * calls that wait for it then move to a worker that is already connected.
 */
export const HANDSHAKE_CHECKS_MAX = 8;
