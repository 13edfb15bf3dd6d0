import { isRecord, RpcError } from '../base/index.js';
import type { MethodRef } from '../rpc/index.js';

/**
 * Numbers the copies of a client's writes to jobs, and tells the leader which of them the client has given up, so that it rejects
 * those if they arrive late. The leader's side is `src/jobs/broker/request-copies.ts`.
 */
export class JobSession {
  private readonly callLeader: (method: MethodRef, input: object) => Promise<unknown>;
  private id = '';
  private isOpen = false;
  private lastNumber = 0;
  /** The number of the latest copy of each write that has not ended. */
  private readonly awaited = new Map<object, number>();
  /** {@link lastNumber} when a copy was last given up. It is 0 once the leader has answered a later request. */
  private givenUpAt = 0;
  private renewal: Promise<void> | undefined;

  constructor(callLeader: JobSession['callLeader']) {
    this.callLeader = callLeader;
  }

  /** Returns `undefined` if the session is open already. */
  open(): Promise<void> | undefined {
    return this.isOpen ? undefined : this.renew();
  }

  /** Sends a copy of a write, and gives up the previous one. */
  async send(write: object, call: (request: object) => Promise<unknown>): Promise<unknown> {
    if (this.awaited.delete(write)) this.givenUpAt = this.lastNumber;
    const sending = this.next();
    this.awaited.set(write, sending.number);
    try {
      const reply = await call({ ...write, sending });
      if (sending.number > this.givenUpAt) this.givenUpAt = 0;
      return reply;
    } catch (error) {
      if (isOutdated(error) && sending.session === this.id) this.isOpen = false;
      throw error;
    }
  }

  /** @param isUnanswered whether a copy may still be on its way. The leader is then told, even if no other write follows. */
  end(write: object, isUnanswered: boolean): void {
    if (!this.awaited.delete(write) || !isUnanswered) return;
    this.givenUpAt = this.lastNumber;
    void this.renew();
  }

  private next() {
    const awaited = this.givenUpAt === 0 ? undefined : [...this.awaited.values()];
    return { session: this.id, number: ++this.lastNumber, awaited };
  }

  /** Continues through an outage for as long as the leader has to be told of a copy. */
  private renew(): Promise<void> {
    if (this.renewal !== undefined) return this.renewal;
    const sending = this.next();
    const onEnd = (mayRepeat: boolean): void => {
      this.renewal = undefined;
      if (mayRepeat && this.givenUpAt !== 0) void this.renew();
    };
    const onReply = (id: unknown): void => {
      this.id = id as string;
      this.isOpen = true;
      if (sending.number > this.givenUpAt) this.givenUpAt = 0;
    };
    // The writes that wait for the session have not been sent.
    this.renewal = this.callLeader(SESSION, sending).then(onReply, (error: unknown) => {
      throw RpcError.from(error).copy({ maybeExecuted: false });
    });
    this.renewal.then(
      () => onEnd(true),
      ({ reason }: RpcError) => onEnd(reason === 'NO_LEADER'),
    );
    return this.renewal;
  }
}

/** Whether the leader has rejected a copy because of its session, without executing it. */
export function isOutdated(error: unknown): boolean {
  const { reason, details } = RpcError.from(error);
  return reason === 'JOB_UNKNOWN' && isRecord(details) && 'session' in details;
}

const SESSION: MethodRef = { name: 'flotilla.jobs.session', definition: { kind: 'unary', forUsers: true } };
