import { LIMITS, type NodeId, Tally } from '../../base/index.js';
import { type AttemptOrder, BATCH_BYTES, type MethodOffer } from '../protocol/messages.js';
import { WorkerIsolation } from './isolation.js';
import type { JobEntry } from './job-queue.js';
import { LentSlots } from './lent-slots.js';
import { PollTiming } from './poll-timing.js';
import { depthOf, type JobRecord, stampOf } from './record.js';
import type { RunningJob, Verdict } from './suspects.js';

/** One attempt of a job on one worker. It holds a slot of the worker and of its key, even after a cancellation. */
export interface Claim {
  readonly token: string;
  readonly link: WorkerLink;
  readonly entry: JobEntry;
  readonly record: JobRecord;
  /** The number of its method's slots that it takes. */
  readonly slots: number;
  /** When it was made, on the monotonic clock. */
  readonly startedMs: number;
  /** Whether the worker may have received it. */
  isSent: boolean;
  /** Whether its job has children that have not ended. */
  isParent: boolean;
  progress: { readonly output: Uint8Array; readonly sequence: number; readonly seen: string } | undefined;
  progressStoredMs?: number;
}

/** What the leader knows about one worker process. */
export class WorkerLink {
  /** The id of its certificate, a space, and its instance. */
  readonly name: string;
  readonly session: string;
  readonly worker: NodeId;
  readonly claims = new Map<string, Claim>();
  /** The tokens of the claims with `isParent`. */
  readonly parents = new Set<string>();
  readonly isolation = new WorkerIsolation(this.claims);
  readonly polls = new PollTiming();
  /** The claims that are committed and not yet sent. */
  readonly outbox = new Set<Claim>();
  offers = new Map<string, MethodOffer>();
  /** Halved whenever a reply with several attempts exceeds `rpc.messageBytesMax`. */
  batchBytes = BATCH_BYTES;
  sequence = 0;
  isDraining = false;
  /** When its last `take` arrived or was answered, and when it last had a claim. */
  heardMs: number;
  usedMs: number;
  /** Set while its `take` is held, and answers it. */
  answer: (() => void) | undefined;
  /** Set while it is silent: what becomes of its claims if it has crashed. */
  verdicts: ReadonlyMap<RunningJob, Verdict> | undefined;
  private readonly slotsByMethod = new Tally();
  private readonly lentClaims = new LentSlots();
  private readonly lentSlotsByMethod = new Map<string, LentSlots>();
  /** For each method whose slots other calls hold: when the leader tries it again unless the worker reports first. */
  private readonly busyUntilMs = new Map<string, number>();
  /** The same, including the slots of parents. */
  private readonly busyForChildrenUntilMs = new Map<string, number>();

  constructor(name: string, session: string, worker: NodeId, nowMs: number) {
    this.name = name;
    this.session = session;
    this.worker = worker;
    this.heardMs = nowMs;
    this.usedMs = nowMs;
  }

  isIdempotent(method: string): boolean {
    return this.offers.get(method)?.idempotent === true;
  }

  /** A `take` has arrived, or is being answered. */
  onContact(nowMs: number): void {
    this.heardMs = nowMs;
    this.verdicts = undefined;
  }

  /** Whether it is asking for attempts. */
  isAwake(nowMs: number): boolean {
    return this.sequence > 0 && (this.answer !== undefined || nowMs - this.heardMs < AWAKE_MS);
  }

  /** Whether it would probably receive and start a job that it has a slot for. */
  takesJobs(nowMs: number): boolean {
    return !this.isDraining && this.isAwake(nowMs) && !this.polls.isOverdue(nowMs);
  }

  /** A child can also use the slots of parents, which could otherwise wait for it in all slots. */
  hasSlot(method: string, depth: number, nowMs: number): boolean {
    const lentClaims = this.lentClaims.availableAt(depth);
    if (this.claims.size >= Math.min(LIMITS.jobsPerWorkerMax + lentClaims, CLAIMS_WITH_PARENTS_MAX)) return false;
    const busyUntilMs = lentClaims > 0 ? this.busyForChildrenUntilMs : this.busyUntilMs;
    if ((busyUntilMs.get(method) ?? 0) > nowMs) return false;
    const lentSlots = this.lentSlotsByMethod.get(method)?.availableAt(depth) ?? 0;
    return this.slotsByMethod.of(method) - lentSlots < (this.offers.get(method)?.slots ?? 0);
  }

  add(claim: Claim): void {
    this.claims.set(claim.token, claim);
    this.slotsByMethod.add(claim.entry.method, claim.slots);
    this.isolation.onStart(claim);
  }

  remove(claim: Claim, nowMs: number): void {
    this.claims.delete(claim.token);
    this.slotsByMethod.add(claim.entry.method, -claim.slots);
    this.outbox.delete(claim);
    this.isolation.onEnd(claim);
    this.usedMs = nowMs;
  }

  setParent(claim: Claim, isParent: boolean): void {
    claim.isParent = isParent;
    const { entry, record, slots } = claim;
    const lentSlots = this.lentSlotsByMethod.getOrInsertComputed(entry.method, () => new LentSlots());
    lentSlots.add(depthOf(record), isParent ? slots : -slots);
    this.lentClaims.add(depthOf(record), isParent ? 1 : -1);
    if (isParent) this.parents.add(claim.token);
    else this.parents.delete(claim.token);
    this.onSlotForChildren();
  }

  /** The worker has returned the claim, because other calls hold the slots of its method. */
  onBusy({ entry, record }: Claim, nowMs: number): void {
    this.busyUntilMs.set(entry.method, nowMs + BUSY_MS);
    if (record.parent !== undefined) this.busyForChildrenUntilMs.set(entry.method, nowMs + BUSY_FOR_CHILDREN_MS);
  }

  /** The worker has a slot for the method again. Returns whether it was busy. */
  onReady(method: string): boolean {
    this.busyForChildrenUntilMs.delete(method);
    return this.busyUntilMs.delete(method);
  }

  /** A parent's slot may have become free. Workers do not report that, and it may be shared by several methods. */
  onSlotForChildren(): void {
    if (this.busyForChildrenUntilMs.size > 0) this.busyForChildrenUntilMs.clear();
  }

  /** Takes as many claims from the outbox as one reply should carry. */
  send(inputOf: (claim: Claim) => Uint8Array): AttemptOrder[] {
    const orders: AttemptOrder[] = [];
    let bytes = 0;
    for (const claim of this.outbox) {
      bytes += claim.entry.bytes;
      if (bytes > this.batchBytes && orders.length > 0) break;
      orders.push(orderOf(claim, inputOf(claim)));
      claim.isSent = true;
      this.outbox.delete(claim);
    }
    return orders;
  }
}

function orderOf({ token, entry, record }: Claim, input: Uint8Array): AttemptOrder {
  const { method, id } = entry;
  const stamp = stampOf(entry);
  const { submitter, headers, policy, failures, restart, parent, isUnbatched, batchSizeMax } = record;
  let order: AttemptOrder = { token, method, id, stamp, attempt: failures + 1, input, submitter, headers, policy };
  if (restart?.by !== undefined) order = { ...order, restartedBy: restart.by };
  if (record.progress !== undefined) order = { ...order, progress: record.progress };
  if (parent !== undefined) order = { ...order, isChild: true };
  if (isUnbatched) order = { ...order, isUnbatched };
  else if (batchSizeMax !== undefined) order = { ...order, batchSizeMax };
  return order;
}

const BUSY_MS = 30_000;
const BUSY_FOR_CHILDREN_MS = 1_000;
const CLAIMS_WITH_PARENTS_MAX = 3 * LIMITS.jobsPerWorkerMax;
/** The time that a worker has between one reply and its next request. */
const AWAKE_MS = 1_000;
