import { type Clock, LIMITS, messageOf, pause, RpcError, unsupportedFormat, WorkSlices } from '../../base/index.js';
import {
  type Comparison,
  decodeReply,
  encodeRequest,
  JOB_KEYS,
  type KeyRange,
  type KeyValue,
  type MetadataStore,
  prefixRange,
  rangeOp,
  SKIPPED_PER_STEP,
  singleKey,
  type TxnStep,
} from '../../metadata/index.js';
import { queueMicrotask } from '../../system/index.js';
import { JOBS_FORMAT } from './record.js';

/** A value, or `undefined` for a deletion. */
export type Write = readonly [key: string, value: Uint8Array | undefined];

/**
 * The leader's write-behind access to the keys of jobs. The broker decides on its memory and notes the writes here, and
 * nothing leaves it before {@link flushed}. The changes that arrive during one commit share the next one, and a key that
 * changes twice is written once.
 *
 * After a failed write the memory is ahead of the store, so the journal fails for good, and a new broker loads the state.
 */
export class Journal {
  /** The size of the writes that wait for the next commit. */
  pendingBytes = 0;
  /** When this cluster took over jobs from a backup, by the wall clock; 0 if it never has. */
  restoredAtMs = 0;
  /** The keys that were last written before this revision are still as in that backup. */
  restoredRevision = 0;
  /** Set while the store accepts only deletions, according to the last {@link probe}. */
  outOfSpace: RpcError | undefined;
  /** The number of transactions that have been proposed. */
  proposals = 0;
  /** The latest of them that is committed. */
  private committed = 0;
  private readonly store: MetadataStore;
  private readonly clock: Clock;
  private readonly ending: AbortController;
  /** The revision at which this broker took over. */
  private epoch = 0;
  private next = new Batch();
  private current: Batch | undefined;

  /** @param ending aborted, with an `RpcError`, when the broker ends */
  constructor(store: MetadataStore, clock: Clock, ending: AbortController) {
    this.store = store;
    this.clock = clock;
    this.ending = ending;
  }

  /** @throws FlotillaError `FORMAT_UNSUPPORTED`; RpcError as a write */
  async takeOver(): Promise<void> {
    const before = this.stored(JOB_KEYS.leader);
    const format = before?.value[0] ?? JOBS_FORMAT;
    if (format !== JOBS_FORMAT) throw unsupportedFormat('the job store', format, JOBS_FORMAT);
    this.epoch = before?.modRevision ?? 0;
    await this.commit([stepOf([JOB_KEYS.leader, Uint8Array.of(JOBS_FORMAT)])]);
    this.ending.signal.throwIfAborted();
    this.epoch = this.stored(JOB_KEYS.leader)?.modRevision ?? 0;
    const restored = this.stored(JOB_KEYS.restored)?.value;
    if (restored !== undefined) this.restoredAtMs = Number(Buffer.from(restored).toString());
    else if (before !== undefined) this.restoredAtMs = Math.floor(this.clock.wallMs());
    await this.probe();
    if (this.restoredAtMs !== 0) this.restoredRevision = this.stored(JOB_KEYS.restored)?.createRevision ?? this.epoch;
  }

  /** Tries a write, so that the successor of a broker that has failed on a full disk does not fail too. */
  async probe(): Promise<void> {
    try {
      await this.commit([stepOf([JOB_KEYS.restored, Buffer.from(String(this.restoredAtMs))])]);
      this.outOfSpace = undefined;
    } catch (thrown) {
      const error = RpcError.from(thrown);
      if (error.reason !== 'DISK_FULL' && error.reason !== 'KV_FULL') throw error;
      this.outOfSpace = error;
    }
  }

  /** Visits the stored keys with a prefix, within the event-loop budget. */
  async scan(prefix: string, visit: (item: KeyValue) => void): Promise<void> {
    const { to } = prefixRange(prefix);
    const slices = new WorkSlices(this.clock);
    for (let from = prefix; ;) {
      if (slices.isOver) await slices.next();
      this.ending.signal.throwIfAborted();
      const { items, more, next } = this.range({ from, to });
      for (const item of items) visit(item);
      if (!more && next === undefined) return;
      from = next ?? `${items.at(-1)?.key}\u0000`;
    }
  }

  get(key: string): Uint8Array | undefined {
    if (this.next.values.has(key)) return this.next.values.get(key);
    return this.current?.values.has(key) ? this.current.values.get(key) : this.stored(key)?.value;
  }

  /** The revision at which a stored key was created; 0 if there is none. */
  createRevisionOf(key: string): number {
    return this.stored(key)?.createRevision ?? 0;
  }

  /** Notes a write, and optionally others of the same job that are committed atomically with it. */
  set(write: Write, ...companions: readonly Write[]): void {
    const [key] = write;
    const { values, groups } = this.next;
    if (values.size === 0 && this.current === undefined) queueMicrotask(() => void this.flush());
    const group = groups.getOrInsertComputed(key, () => []);
    for (const [each, value] of [write, ...companions]) {
      // A transaction may name a key only once.
      if (!values.has(each)) group.push(each);
      values.set(each, value);
      this.pendingBytes += value?.length ?? 0;
    }
  }

  /** Resolves when all writes so far are committed. */
  flushed(): Promise<void> {
    if (this.ending.signal.aborted) return Promise.reject(this.ending.signal.reason);
    return (this.next.values.size > 0 ? this.next : this.current)?.done.promise ?? Promise.resolve();
  }

  /**
   * Like {@link flushed}, and confirms that no other broker has taken over. Suppose that this leader is cut off, and its
   * successor accepts a job. Without the check, this one would tell the submitter that there is no such job.
   *
   * @param since {@link proposals} when the request arrived. Transactions are fenced, so any later one is a confirmation too.
   */
  async confirmed(since = this.proposals): Promise<void> {
    await this.flushed();
    if (this.committed <= since) await this.store.group.readBarrier('linearizable');
    this.checkFence();
  }

  /**
   * Commits one transaction immediately. Returns false if one of `conditions` does not hold.
   *
   * Every transaction is fenced. Suppose that a broker ends while one of its claims waits to be proposed, and the next
   * broker gives the job to another worker. The late claim must not overwrite the new one.
   */
  async commit(thenOps: readonly TxnStep[], conditions: readonly Comparison[] = []): Promise<boolean> {
    const fence = { target: 'modRevision', key: JOB_KEYS.leader, operator: '=', operand: this.epoch } as const;
    const command = { type: 'txn', compare: [fence, ...conditions], thenOps, elseOps: [] } as const;
    const proposal = ++this.proposals;
    const { answer } = decodeReply(
      await this.propose(encodeRequest({ command, origin: 'cluster', session: undefined })),
    );
    if (answer.type === 'error') throw RpcError.of(answer.reason, answer.message);
    const hasSucceeded = answer.type === 'txn' && answer.succeeded;
    if (hasSucceeded) this.committed = proposal;
    else this.checkFence();
    return hasSucceeded;
  }

  /** Uses the priority of users' writes, so that leases and registrations overtake it. */
  private async propose(request: Uint8Array): Promise<Uint8Array> {
    for (; ; await pause(this.clock, FULL_RETRY_MS)) {
      this.ending.signal.throwIfAborted();
      try {
        return await new Promise((resolve, reject) =>
          this.store.group.submit(request, WHILE_LEADING, { resolve, reject }),
        );
      } catch (thrown) {
        const error = RpcError.from(thrown);
        if (error.maybeExecuted) this.ending.abort(error);
        if (error.reason !== 'PROPOSALS_FULL') throw error;
      }
    }
  }

  private async flush(): Promise<void> {
    while (this.next.values.size > 0) {
      const batch = this.next;
      this.current = batch;
      this.next = new Batch();
      this.pendingBytes = 0;
      try {
        for (const round of batch.rounds()) await Promise.all(round.map((steps) => this.commit(steps)));
        batch.done.resolve();
      } catch (thrown) {
        // Transient, because it also ends the requests that have written nothing.
        const message = `the leader could not store jobs: ${messageOf(thrown)}`;
        this.ending.abort(RpcError.of('NO_LEADER', message, { maybeExecuted: true }));
        batch.done.reject(this.ending.signal.reason);
      }
    }
    this.current = undefined;
  }

  private checkFence(): void {
    if (this.stored(JOB_KEYS.leader)?.modRevision !== this.epoch) {
      this.ending.abort(RpcError.of('NO_LEADER', 'another director has taken over the jobs'));
    }
    this.ending.signal.throwIfAborted();
  }

  private stored(key: string): KeyValue | undefined {
    return this.range(singleKey(key)).items[0];
  }

  private range(range: KeyRange): ReturnType<MetadataStore['machine']['range']> {
    const op = { ...rangeOp(range, { limit: PAGE_KEYS }), skippedMax: SKIPPED_PER_STEP };
    return this.store.machine.range(op, 'cluster');
  }
}

export function stepOf([key, value]: Write): TxnStep {
  if (value === undefined) return { type: 'delete', range: singleKey(key), returnPrevious: false };
  return { type: 'put', key, value, lease: 0, returnPrevious: false };
}

/** The writes of one group commit. */
class Batch {
  readonly values = new Map<string, Uint8Array | undefined>();
  /** The keys that must share a transaction, by the first of them. */
  readonly groups = new Map<string, string[]>();
  readonly done = Promise.withResolvers<void>();

  constructor() {
    this.done.promise.catch(() => undefined);
  }

  /** Groups of transactions. One group is proposed at a time, which leaves room in the log for other writers. */
  *rounds(): Generator<TxnStep[][]> {
    let round: TxnStep[][] = [];
    let bytes = 0;
    for (const keys of this.groups.values()) {
      const usedSteps = round.at(-1)?.length ?? LIMITS.kvTxnOpsMax;
      if (usedSteps + keys.length > LIMITS.kvTxnOpsMax) round.push([]);
      for (const key of keys) {
        const value = this.values.get(key);
        round.at(-1)?.push(stepOf([key, value]));
        bytes += key.length + (value?.length ?? 0);
      }
      if (bytes < ROUND_BYTES) continue;
      yield round;
      [round, bytes] = [[], 0];
    }
    yield round;
  }
}

/** A slow commit must not end the broker: its successor would wait behind the same entries. */
const WHILE_LEADING = { timeoutMs: 600_000 };
const ROUND_BYTES = 256 * 1024;
const PAGE_KEYS = 200;
const FULL_RETRY_MS = 20;
