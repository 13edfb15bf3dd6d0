import {
  assert,
  byteListCount,
  type Clock,
  decodeByteList,
  FlotillaError,
  type Logger,
  WorkSlices,
} from '../../base/index.js';
import type { Apply } from '../core/effects.js';
import type { LogEntry, LogIndex, SnapshotMeta, Term } from '../log-entry.js';
import type { GroupId } from '../replicated-group.js';
import type { SnapshotStore } from '../snapshot-store.js';
import type { GroupHost, RaftGroupParts } from './parts.js';
import type { BatchProposer } from './proposals/batch-proposer.js';
import type { PendingBatch, Replies } from './proposals/pending-batch.js';

/** The group, which is notified of the state machine's progress. */
export interface ApplierHost extends GroupHost {
  entryApplied(entry: LogEntry): void;
  restored(meta: SnapshotMeta): void;
}

/** An entry that the state machine applies in steps. */
interface PartlyAppliedEntry {
  readonly entry: LogEntry;
  readonly batch: PendingBatch | undefined;
  readonly steps: Iterator<void, Uint8Array, void>;
}

/**
 * Applies committed entries to the state machine, each once and in order, and passes its replies to the callers of the
 * commands. After `applySliceMs` it pauses, so that the event loop can do other work.
 */
export class Applier {
  /** Index and term of the last entry that the state machine has applied. */
  appliedIndex: LogIndex;
  appliedTerm: Term;
  private readonly host: ApplierHost;
  private readonly parts: RaftGroupParts;
  private readonly proposer: BatchProposer;
  /** Entries to apply, from the position `next` on. */
  private entries: readonly LogEntry[] = [];
  private next = 0;
  /** The entry before `next`, while steps of it are left. */
  private partlyApplied: PartlyAppliedEntry | undefined;
  /** The state machine has to be restored from this snapshot before it applies the entries. */
  private snapshot: SnapshotMeta | undefined;
  private restoring: Promise<void> | undefined;
  /** When progress is next reported; `Infinity` while there is nothing to catch up with. */
  private reportMs = Number.POSITIVE_INFINITY;

  constructor(
    host: ApplierHost,
    parts: RaftGroupParts,
    proposer: BatchProposer,
    applied: { readonly index: LogIndex; readonly term: Term },
  ) {
    this.host = host;
    this.parts = parts;
    this.proposer = proposer;
    this.appliedIndex = applied.index;
    this.appliedTerm = applied.term;
  }

  /** Whether the state machine has exactly the entries up to `appliedIndex`, so that a snapshot can be taken. */
  get isBetweenEntries(): boolean {
    return this.restoring === undefined && this.partlyApplied === undefined;
  }

  /** Whether the state machine is being restored from a snapshot of the leader, or is about to be. */
  get isRestoring(): boolean {
    return this.snapshot !== undefined || this.restoring !== undefined;
  }

  /** Called when the group has stopped. Resolves when the state machine is not being restored. */
  async settled(): Promise<void> {
    this.abandonEntry();
    await this.restoring;
  }

  /** Adds what the core has released for applying. */
  add({ snapshot, entries }: Apply): void {
    if (snapshot !== undefined) {
      this.snapshot = snapshot;
      this.entries = [];
      this.next = 0;
    }
    if (entries.length === 0) return;
    this.entries = this.next < this.entries.length ? [...this.entries.slice(this.next), ...entries] : entries;
    this.next = 0;
  }

  /** Applies entries for at most `applySliceMs`. Returns true when none is left, so that the core may release more. */
  run(): boolean {
    if (this.restoring !== undefined) return false;
    if (this.snapshot !== undefined) {
      this.restore(this.snapshot);
      return false;
    }
    if (!this.hasWork) return false;
    const { host } = this;
    const startMs = host.nowMs();
    let nowMs = startMs;
    while (this.hasWork && nowMs < startMs + host.options.applySliceMs) {
      if (!(this.partlyApplied === undefined ? this.applyNext() : this.step(this.partlyApplied))) return false;
      nowMs = host.nowMs();
    }
    host.durations.apply.record(nowMs - startMs);
    host.core.applied(this.appliedIndex);
    if (this.hasWork) {
      this.reportProgress(host.nowMs());
      host.wake();
      return false;
    }
    this.entries = [];
    this.next = 0;
    if (this.appliedIndex >= host.core.commitIndex()) this.reportMs = Number.POSITIVE_INFINITY;
    return true;
  }

  /** After a restart, or behind a fast leader, it may take long until all committed entries are applied. */
  private reportProgress(nowMs: number): void {
    if (this.reportMs === Number.POSITIVE_INFINITY) this.reportMs = nowMs + REPORT_MS;
    if (nowMs < this.reportMs) return;
    this.reportMs = nowMs + REPORT_MS;
    const text = `applying the log: entry ${this.appliedIndex} of ${this.host.core.commitIndex()}`;
    this.host.logger.info({ group: this.parts.id }, text);
  }

  private get hasWork(): boolean {
    return this.next < this.entries.length || this.partlyApplied !== undefined;
  }

  /** Returns false when the state machine threw. */
  private applyNext(): boolean {
    const entry = this.entries[this.next] as LogEntry;
    this.next += 1;
    const { counters } = this.host;
    const batch = this.proposer.shiftBatch(entry);
    let replies: Replies = [];
    if (entry.type === 'commands') {
      const count = byteListCount(entry.data);
      if (count === undefined) {
        this.host.logger.error({ index: entry.index }, 'a log entry cannot be decoded and is skipped');
      } else {
        counters.commandsApplied += count;
        counters.bytesApplied += entry.data.length;
        try {
          const result = this.replies(entry, count, batch !== undefined);
          if ('next' in result) {
            this.partlyApplied = { entry, batch, steps: result };
            return true;
          }
          replies = result;
        } catch (error) {
          if (batch !== undefined) this.proposer.rejectUnknown(batch);
          this.failed(entry.index, error);
          return false;
        }
      }
    }
    this.finish(entry, batch, replies);
    return true;
  }

  /** Returns false when the state machine threw. */
  private step({ entry, batch, steps }: PartlyAppliedEntry): boolean {
    let step: IteratorResult<void, Uint8Array>;
    try {
      step = steps.next();
    } catch (error) {
      this.abandonEntry();
      this.failed(entry.index, error);
      return false;
    }
    if (step.done !== true) return true;
    this.partlyApplied = undefined;
    this.finish(entry, batch, step.value);
    return true;
  }

  private abandonEntry(): void {
    if (this.partlyApplied?.batch !== undefined) this.proposer.rejectUnknown(this.partlyApplied.batch);
    this.partlyApplied = undefined;
  }

  private finish(entry: LogEntry, batch: PendingBatch | undefined, replies: Replies): void {
    this.host.counters.entries += 1;
    this.appliedIndex = entry.index;
    this.appliedTerm = entry.term;
    if (batch !== undefined) this.proposer.resolve(batch, replies);
    this.host.entryApplied(entry);
  }

  private replies({ index, data }: LogEntry, count: number, areWanted: boolean): Replies | PartlyAppliedEntry['steps'] {
    const { machine } = this.parts;
    const list = machine.applyInSteps?.(index, data, areWanted) ?? machine.applyList?.(index, data, areWanted);
    if (list !== undefined) {
      assert(!areWanted || 'next' in list || byteListCount(list) === count, 'one reply for each command');
      return list;
    }
    const replies = machine.apply(index, decodeByteList(data) ?? [], areWanted);
    assert(!areWanted || replies.length === count, 'one reply for each command');
    return replies;
  }

  private restore(meta: SnapshotMeta): void {
    this.snapshot = undefined;
    this.abandonEntry();
    this.restoring = this.parts.machine
      .restore(snapshotInSlices(this.parts.snapshots, meta, this.parts))
      .then(
        () => {
          this.appliedIndex = meta.index;
          this.appliedTerm = meta.term;
          this.host.core.applied(meta.index);
          this.proposer.replacedBySnapshot(meta.index);
          this.host.restored(meta);
        },
        (error: unknown) => this.failed(meta.index, error),
      )
      .finally(() => {
        this.restoring = undefined;
        this.host.wake();
      });
  }

  private failed(index: LogIndex, error: unknown): void {
    if (error instanceof FlotillaError) this.host.fail(error);
    else {
      const message = `the state machine threw at entry ${index}: ${String(error)}; it must return an error reply instead`;
      this.host.fail(new FlotillaError('STATE_MACHINE_FAILED', message, { cause: error }));
    }
  }
}

/**
 * Reads a stored snapshot for the state machine. The event loop does other work between the chunks, so restoring a large
 * state delays no heartbeats of other groups.
 */
export async function* snapshotInSlices(
  snapshots: SnapshotStore,
  meta: SnapshotMeta,
  { id: group, clock, logger }: { readonly id: GroupId; readonly clock: Clock; readonly logger: Logger },
): AsyncGenerator<Uint8Array, void, void> {
  let bytes = 0;
  const slices = new WorkSlices(clock, () =>
    logger.info({ group }, `restoring the snapshot of entry ${meta.index}: ${Math.round(bytes / 1e6)} MB so far`),
  );
  for await (const chunk of snapshots.read(meta)) {
    yield chunk;
    bytes += chunk.length;
    if (slices.isOver) await slices.next();
  }
}

const REPORT_MS = 2_000;
