import { type Clock, FairQueue, Quota, RpcError } from '../../base/index.js';

/** The recipient of a reply. */
export interface ReplyReader {
  /** All connections with one certificate are one user. */
  readonly user: string;
  /** Bytes of earlier replies that the user's connection has not sent yet. */
  readonly unsentBytes: number;
}

/**
 * Limits the memory and time spent on large replies. A 60-byte request can ask for 2 MiB, and commands of many clients
 * share a log entry whose replies are all built together: a thousand of them would use gigabytes and block the director
 * for seconds.
 *
 * Large replies therefore wait for budget, and until the client has consumed its earlier replies. Each user has a
 * queue, and no user gets more budget than remains for the others. Budget is released after a delay proportional to its
 * size, so the director has time for other work however fast the replies are built.
 */
export class ReplyBudget {
  private readonly clock: Clock;
  /** Bytes of replies that are being built. */
  private readonly building = new Quota(BUILDING_BYTES_MAX);
  /** Bytes of queued requests. */
  private readonly queued = new Quota(QUEUED_BYTES_MAX);
  private readonly queues = new FairQueue<QueuedRequest>();
  /**
   * Requests whose connection has a backlog of unsent replies. They wait separately, because other connections may use
   * the same certificate.
   */
  private stalled: QueuedRequest[] = [];
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Whether the reader has consumed enough of its earlier replies for another one to be built immediately. */
  static isKeepingUp({ unsentBytes }: ReplyReader): boolean {
    return unsentBytes <= UNSENT_BYTES_MAX;
  }

  /**
   * Waits for reply budget and acquires it. Call the returned function to release it once the reply is built.
   *
   * @param bytes size of the reply; more if it is slow to build
   * @param requestBytes size of the request, which is retained meanwhile
   * @throws RpcError `DEADLINE`, `OVERLOADED`
   */
  acquire(reader: ReplyReader, bytes: number, requestBytes: number, timeoutMs: number): Promise<() => void> {
    const { user } = reader;
    if (!this.queued.take(user, requestBytes)) {
      const message = 'too many requests are waiting for reply memory';
      return Promise.reject(RpcError.of('OVERLOADED', message, { retryAfterMs: RETRY_MS }));
    }
    const endMs = this.clock.nowMs() + timeoutMs;
    return new Promise<() => void>((resolve, reject) => {
      this.queues.push(user, { reader, endMs, resolve, reject, requestBytes, bytes });
      this.serve();
    });
  }

  /**
   * Like {@link acquire}, but only if budget is available and the queues are empty. Commands that need not wait thus keep
   * their order.
   */
  tryAcquire(reader: ReplyReader, bytes: number): (() => void) | undefined {
    return this.queues.isEmpty ? this.take(reader, bytes) : undefined;
  }

  /**
   * Waits without a timeout for budget for a large stream message, and runs `build` while holding it. The caller must
   * send the message immediately. Resolves with `undefined` if `signal` was aborted meanwhile.
   */
  async within<Message>(
    reader: ReplyReader,
    bytes: number,
    signal: AbortSignal,
    build?: () => Promise<Message>,
  ): Promise<Message | undefined> {
    while (!signal.aborted) {
      const release = await this.acquire(reader, bytes, 0, SIGNAL_MS).catch(() => undefined);
      if (release === undefined) continue;
      try {
        return await build?.();
      } finally {
        // By then the message is among the reader's unsent bytes.
        this.clock.setTimer(0, release);
      }
    }
    return undefined;
  }

  /** Admits as many requests as the budget allows. Users that were served move to the back. */
  private serve(): void {
    for (const user of [...this.queues.keys()]) {
      // A user that holds no budget must not be starved by users with smaller requests.
      const holdsNothing = (): boolean => this.building.of(user) === 0;
      this.queues.serve(user, (waiting) => this.admit(waiting), holdsNothing);
      if (this.queues.has(user) && holdsNothing()) break;
    }
    if ((this.queues.isEmpty && this.stalled.length === 0) || this.isScheduled) return;
    this.isScheduled = true;
    // There is no event for a client consuming its replies, so poll.
    this.clock.setTimer(POLL_MS, () => {
      this.isScheduled = false;
      const { stalled } = this;
      const nowMs = this.clock.nowMs();
      this.stalled = [];
      for (const waiting of stalled) {
        if (nowMs >= waiting.endMs || ReplyBudget.isKeepingUp(waiting.reader))
          this.queues.push(waiting.reader.user, waiting);
        else this.stalled.push(waiting);
      }
      this.serve();
    });
  }

  /** Returns whether the request leaves its queue: it got budget, it timed out, or its connection is stalled. */
  private admit(waiting: QueuedRequest): boolean {
    const { reader, bytes, requestBytes, endMs, resolve, reject } = waiting;
    const { user } = reader;
    if (this.clock.nowMs() >= endMs) reject(RpcError.of('DEADLINE', 'timed out waiting for other large replies'));
    else if (!ReplyBudget.isKeepingUp(reader)) {
      this.stalled.push(waiting);
      return true;
    } else {
      const release = this.take(reader, bytes);
      if (release === undefined) return false;
      resolve(release);
    }
    this.queued.give(user, requestBytes);
    return true;
  }

  private take(reader: ReplyReader, wantedBytes: number): (() => void) | undefined {
    const { user } = reader;
    const bytes = Math.min(wantedBytes, BUILDING_BYTES_MAX / 2);
    if (!ReplyBudget.isKeepingUp(reader) || !this.building.take(user, bytes)) return undefined;
    const give = (): void => {
      this.building.give(user, bytes);
      if (!this.queues.isEmpty) this.serve();
    };
    const freeMs = this.clock.nowMs() + bytes / BYTES_PER_MS;
    return () => {
      const leftMs = freeMs - this.clock.nowMs();
      if (leftMs < 1) give();
      else this.clock.setTimer(leftMs, give);
    };
  }
}

interface QueuedRequest {
  readonly reader: ReplyReader;
  readonly bytes: number;
  readonly requestBytes: number;
  readonly endMs: number;
  readonly resolve: (release: () => void) => void;
  readonly reject: (error: RpcError) => void;
}

const BYTES_PER_MS = 100 * 1024;
/** Building this many bytes of replies takes about 10 ms. */
const BUILDING_BYTES_MAX = 16 * 1024 * 1024;
const QUEUED_BYTES_MAX = 64 * 1024 * 1024;
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;
const POLL_MS = 5;
const RETRY_MS = 100;
/** How often a stream that waits for budget checks its abort signal. */
const SIGNAL_MS = 1_000;
