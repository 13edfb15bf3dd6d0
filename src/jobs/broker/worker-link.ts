import { LIMITS, type NodeId, Tally } from '../../base/index.js';
import { type AttemptOrder, BATCH_BYTES, type MethodOffer } from '../protocol/messages.js';
import type { JobEntry } from './job-queue.js';
import type { JobRecord } from './record.js';

/** One attempt of a job on one worker. It holds a slot of the worker and of its key, even after a cancellation. */
export interface Claim {
  readonly token: string;
  readonly link: WorkerLink;
  readonly entry: JobEntry;
  readonly record: JobRecord;
  /** Whether the worker may have received it. */
  isSent: boolean;
  progress?: { readonly output: Uint8Array; readonly seen: string };
}

/** What the leader knows about one worker process. */
export class WorkerLink {
  /** The id of its certificate, a space, and its instance. */
  readonly name: string;
  readonly session: string;
  readonly worker: NodeId;
  readonly claims = new Map<string, Claim>();
  readonly claimsByMethod = new Tally();
  /** The claims that are committed and not yet sent. */
  readonly outbox = new Set<Claim>();
  offers = new Map<string, MethodOffer>();
  /** For each method whose slots other calls hold: when the leader tries it again unless the worker reports first. */
  readonly busyUntilMs = new Map<string, number>();
  /** Halved whenever a reply with several attempts exceeds `rpc.messageBytesMax`. */
  batchBytes = BATCH_BYTES;
  sequence = 0;
  isDraining = false;
  /** When its last `take` arrived or was answered, and when it last had a claim. */
  heardMs: number;
  usedMs: number;
  /** Set while its `take` is held, and answers it. */
  answer: (() => void) | undefined;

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

  /** Whether it is asking for attempts. */
  isAwake(nowMs: number): boolean {
    return this.sequence > 0 && (this.answer !== undefined || nowMs - this.heardMs < AWAKE_MS);
  }

  hasSlot(method: string, nowMs: number): boolean {
    if (this.isDraining || !this.isAwake(nowMs) || (this.busyUntilMs.get(method) ?? 0) > nowMs) return false;
    return (
      this.claims.size < LIMITS.jobsPerWorkerMax &&
      this.claimsByMethod.of(method) < (this.offers.get(method)?.slots ?? 0)
    );
  }

  /** Takes as many claims from the outbox as one reply should carry. */
  send(inputOf: (claim: Claim) => Uint8Array): AttemptOrder[] {
    const orders: AttemptOrder[] = [];
    let bytes = 0;
    for (const claim of this.outbox) {
      bytes += claim.entry.bytes;
      if (bytes > this.batchBytes && orders.length > 0) break;
      const { token, entry, record } = claim;
      const { submitter, headers, policy, failures } = record;
      orders.push({
        token,
        method: entry.method,
        id: entry.id,
        attempt: failures + 1,
        input: inputOf(claim),
        submitter,
        headers,
        policy,
      });
      claim.isSent = true;
      this.outbox.delete(claim);
    }
    return orders;
  }
}

/** The time that a worker has between one reply and its next request. */
const AWAKE_MS = 1_000;
