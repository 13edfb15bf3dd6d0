import type { WorkerRestart } from '../../admin/index.js';
import { type Clock, FairTable, LIMITS, type NodeId } from '../../base/index.js';
import type { WorkerRecord } from '../../registry/index.js';

/** One process of a worker. */
interface WorkerProcess {
  readonly id: NodeId;
  readonly instance: string;
  /** See {@link familyOf}. */
  readonly family: string | undefined;
  /** When it registered under an id that was not in use before; missing otherwise, and if the time is unknown. */
  readonly newSinceMs: number | undefined;
  /** Set if it has taken the place of a process that did not drain. */
  restart: WorkerRestart | undefined;
}

interface EndedProcess extends WorkerProcess {
  readonly endedMs: number;
  /** It has ended without a drain. */
  readonly isLost: boolean;
  /** Another process has taken its place. */
  isReplaced: boolean;
}

/**
 * Finds the processes that take the place of one that did not drain. A lost lease alone proves nothing, because its
 * process may register again. Every director follows the registry, so the next leader knows the same.
 */
export class WorkerRestarts {
  private readonly clock: Pick<Clock, 'wallMs'>;
  private readonly stored: (worker: NodeId) => WorkerRestart | undefined;
  private readonly running = new Map<NodeId, WorkerProcess>();
  private readonly ended = new FairTable<NodeId, EndedProcess>(ENDED_MAX);

  /** @param stored returns a worker's latest restart in the event log, which may be older than this director's process */
  constructor(clock: Pick<Clock, 'wallMs'>, stored: (worker: NodeId) => WorkerRestart | undefined) {
    this.clock = clock;
    this.stored = stored;
  }

  /**
   * Called for each new record of a worker. Returns the restart that it shows.
   *
   * @param before the record that it overwrites
   * @param isRecent whether the change has just happened
   */
  put(record: WorkerRecord, before: WorkerRecord | undefined, isRecent: boolean): WorkerRestart | undefined {
    const { id, instance } = record;
    if (before?.instance === instance) return undefined;
    if (before !== undefined) this.end(before, before.state === 'active');
    const last = this.ended.get(id);
    this.ended.delete(id);
    if (last?.instance === instance) {
      this.running.set(id, last);
      return undefined;
    }
    const newSinceMs = last === undefined && isRecent ? this.clock.wallMs() : undefined;
    const process: WorkerProcess = { id, instance, family: familyOf(record), newSinceMs, restart: undefined };
    this.running.set(id, process);
    const previous = last ?? this.lostIn(process.family);
    return previous?.isLost === true && isRecent ? this.replace(previous, process) : undefined;
  }

  /**
   * Called when a record is removed. Returns the restart that it shows: a process with another id usually registers
   * before the lease of the crashed one expires.
   */
  remove(record: WorkerRecord, isLost: boolean): WorkerRestart | undefined {
    const ended = this.end(record, isLost);
    if (ended?.family === undefined || !isLost) return undefined;
    const renewedMs = Math.max(ended.newSinceMs ?? 0, ended.endedMs - record.leaseMs - EXPIRY_DELAY_MS);
    const next = this.running
      .values()
      .find(({ family, restart, newSinceMs = 0 }) => family === ended.family && !restart && newSinceMs > renewedMs);
    return next && this.replace(ended, next);
  }

  private end({ id, certificate = id }: WorkerRecord, isLost: boolean): EndedProcess | undefined {
    const process = this.running.get(id);
    this.running.delete(id);
    if (process === undefined) return undefined;
    const ended = { ...process, endedMs: this.clock.wallMs(), isLost, isReplaced: false };
    this.ended.set(certificate, id, ended);
    return ended;
  }

  private lostIn(family: string | undefined): EndedProcess | undefined {
    if (family === undefined) return undefined;
    const oldestMs = this.clock.wallMs() - LIMITS.lapsedWorkerMsMax;
    const all = this.ended.entries().map(([, ended]) => ended);
    return all.findLast(
      (ended) => ended.isLost && !ended.isReplaced && ended.family === family && ended.endedMs > oldestMs,
    );
  }

  private replace(previous: EndedProcess, next: WorkerProcess): WorkerRestart {
    const atMs = this.clock.wallMs();
    const last = previous.restart ?? this.stored(previous.id);
    const series = last !== undefined && atMs < last.untilMs ? last : { count: 0, sinceMs: atMs };
    previous.isReplaced = true;
    next.restart = {
      worker: next.id,
      previous: previous.id,
      count: series.count + 1,
      sinceMs: series.sinceMs,
      untilMs: atMs + SERIES_GAP_MS,
    };
    return next.restart;
  }
}

/**
 * What stays the same if a worker has another id after each start: its host, and its shared certificate or its id without
 * the random suffix. `undefined` for a worker with a fixed id.
 */
function familyOf({ id, certificate = id, address }: WorkerRecord): string | undefined {
  const stem = certificate === id ? id.replace(/-[0-9a-f]{8}$/, '') : certificate;
  return stem === id ? undefined : `${stem} ${address.host}`;
}

const ENDED_MAX = 1_024;
/** A leader that is new or starved of CPU revokes leases up to this much later. */
const EXPIRY_DELAY_MS = 15_000;
/** Twice the longest pause that Kubernetes makes between restarts. */
const SERIES_GAP_MS = 600_000;
