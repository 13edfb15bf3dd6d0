import { type Random, RpcError } from '../../base/index.js';
import type { JobRef, RequestCopy, Sending } from '../protocol/messages.js';
import { recordKey } from './record.js';

/**
 * Keeps the copies of a request from changing anything. Suppose that a paused follower holds a request, and its client sends it again
 * elsewhere or gives up. When the follower resumes, its copy must not undo a later change, or succeed after the client has got an error.
 *
 * Each copy therefore names a session, which only this broker knows. Forgetting a session is safe, because its client opens another.
 */
export class RequestCopies {
  /** For each session, the number of the latest sending that has listed the `awaited` ones. */
  private readonly sessions = new RecentMap<number>(25_000);
  /** Those lists, which can be long. Without its list, an awaited sending is rejected too, and its client repeats it. */
  private readonly awaited = new RecentMap<readonly number[]>(500);
  /** The changes that have been applied, and the submits whose job has been removed. Their replies may have been lost. */
  private readonly applied = new RecentMap<Promise<void> | undefined>(25_000);

  /** Notes what a client still awaits, and returns its session, or a new one if that is unknown. */
  renew(sending: Sending, random: Random): string {
    this.note(sending);
    if (this.sessions.get(sending.session) !== undefined) return sending.session;
    const session = Buffer.from(random.bytes(12)).toString('base64url');
    this.sessions.set(session, 0);
    return session;
  }

  /** @throws RpcError `JOB_UNKNOWN`, with the session in its details, if that is unknown or its client has given up this copy */
  admit({ sending }: RequestCopy): void {
    if (sending === undefined) return;
    this.note(sending);
    const { session, number } = sending;
    const latest = this.sessions.get(session);
    if (latest !== undefined && (number >= latest || this.awaited.get(session)?.includes(number))) return;
    throw RpcError.of('JOB_UNKNOWN', 'the request is outdated', { details: { session } });
  }

  /** Calls `change`, unless an earlier copy of the request has done so without an error. */
  async once(
    { method, id = '', requestId }: RequestCopy & { method: string; id?: string },
    change: () => Promise<void>,
  ): Promise<void> {
    if (requestId === undefined) return await change();
    const key = keyOf({ method, id }, requestId);
    const changing = this.applied.get(key) ?? change();
    this.applied.set(key, changing);
    changing.catch(() => this.applied.set(key, undefined));
    await changing;
  }

  onRemoved(job: JobRef, requestId: number | undefined): void {
    this.applied.set(keyOf(job, requestId), Promise.resolve());
  }

  /** Whether an earlier copy of this submit has stored the job, which has been removed since. */
  wasRemoved(job: JobRef, requestId: number | undefined): boolean {
    return this.applied.get(keyOf(job, requestId)) !== undefined;
  }

  private note({ session, number, awaited }: Sending): void {
    const latest = this.sessions.get(session);
    if (awaited === undefined || latest === undefined || number <= latest) return;
    this.sessions.set(session, number);
    this.awaited.set(session, awaited);
  }
}

function keyOf(job: JobRef, requestId: number | undefined): string {
  return `${requestId} ${recordKey(job)}`;
}

/** Keeps at least the latest `size` entries, and at most twice as many. */
class RecentMap<Value> {
  private readonly size: number;
  private newer = new Map<string, Value>();
  private older = new Map<string, Value>();

  constructor(size: number) {
    this.size = size;
  }

  get(key: string): Value | undefined {
    return (this.newer.has(key) ? this.newer : this.older).get(key);
  }

  set(key: string, value: Value): void {
    if (this.newer.size >= this.size) [this.older, this.newer] = [this.newer, new Map()];
    this.newer.set(key, value);
  }
}
