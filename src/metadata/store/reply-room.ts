import { type Clock, FixedQueue, Quota, RpcError } from '../../base/index.js';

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
export class ReplyRoom {
  private readonly clock: Clock;
  /** Bytes of replies that are being built. */
  private readonly made = new Quota(MADE_BYTES_MAX);
  /** Bytes of queued requests. */
  private readonly kept = new Quota(KEPT_BYTES_MAX);
  /** The first user is next. */
  private readonly queues = new Map<string, FixedQueue<Waiting>>();
  /**
   * Requests whose connection has a backlog of unsent replies. They wait separately, because other connections may use
   * the same certificate.
   */
  private stalled: Waiting[] = [];
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Whether the reader has consumed enough of its earlier replies for another one to be built immediately. */
  static isTaken({ unsentBytes }: ReplyReader): boolean {
    return unsentBytes <= UNSENT_BYTES_MAX;
  }

  /**
   * Waits for reply budget and acquires it. Call the returned function to release it once the reply is built.
   *
   * @param bytes size of the reply; more if it is slow to build
   * @param requestBytes size of the request, which is retained meanwhile
   * @throws RpcError `DEADLINE`, `OVERLOADED`
   */
  enter(reader: ReplyReader, bytes: number, requestBytes: number, timeoutMs: number): Promise<() => void> {
    const { user } = reader;
    if (!this.kept.take(user, requestBytes)) {
      const message = 'too many requests are waiting for reply memory';
      return Promise.reject(RpcError.of('OVERLOADED', message, { retryAfterMs: RETRY_MS }));
    }
    const endMs = this.clock.nowMs() + timeoutMs;
    return new Promise<() => void>((resolve, reject) => {
      this.enqueue({ reader, endMs, resolve, reject, requestBytes, bytes });
      this.serve();
    });
  }

  /**
   * Like {@link enter}, but only if budget is available and the queues are empty. Commands that need not wait thus keep
   * their order.
   */
  enterNow(reader: ReplyReader, bytes: number): (() => void) | undefined {
    return this.queues.size === 0 ? this.take(reader, bytes) : undefined;
  }

  /**
   * Waits without a timeout for budget for a large stream message, and runs `make` while holding it. The caller must
   * send the message immediately. Resolves with `undefined` if `signal` was aborted meanwhile.
   */
  async within<Made>(
    reader: ReplyReader,
    bytes: number,
    signal: AbortSignal,
    make?: () => Promise<Made>,
  ): Promise<Made | undefined> {
    while (!signal.aborted) {
      const leave = await this.enter(reader, bytes, 0, SIGNAL_MS).catch(() => undefined);
      if (leave === undefined) continue;
      try {
        return await make?.();
      } finally {
        // By then the message is among the reader's unsent bytes.
        this.clock.setTimer(0, leave);
      }
    }
    return undefined;
  }

  private enqueue(waiting: Waiting): void {
    const { user } = waiting.reader;
    const queue = this.queues.get(user) ?? new FixedQueue<Waiting>();
    this.queues.set(user, queue);
    queue.push(waiting);
  }

  /** Admits as many requests as the budget allows. Users that were served move to the back. */
  private serve(): void {
    for (const [user, queue] of [...this.queues]) {
      let served = 0;
      for (let next = queue.peek(); next !== undefined && this.admit(next); next = queue.peek()) {
        queue.shift();
        served += 1;
      }
      // A user that holds no budget must not be starved by users with smaller requests.
      if (queue.length > 0 && this.made.of(user) === 0) break;
      if (served > 0 || queue.length === 0) this.queues.delete(user);
      if (served > 0 && queue.length > 0) this.queues.set(user, queue);
    }
    if (this.queues.size + this.stalled.length === 0 || this.isScheduled) return;
    this.isScheduled = true;
    // There is no event for a client consuming its replies, so poll.
    this.clock.setTimer(POLL_MS, () => {
      this.isScheduled = false;
      const { stalled } = this;
      const nowMs = this.clock.nowMs();
      this.stalled = [];
      for (const waiting of stalled) {
        if (nowMs >= waiting.endMs || ReplyRoom.isTaken(waiting.reader)) this.enqueue(waiting);
        else this.stalled.push(waiting);
      }
      this.serve();
    });
  }

  /** Returns whether the request leaves its queue: it got budget, it timed out, or its connection is stalled. */
  private admit(waiting: Waiting): boolean {
    const { reader, bytes, requestBytes, endMs, resolve, reject } = waiting;
    const { user } = reader;
    if (this.clock.nowMs() >= endMs) reject(RpcError.of('DEADLINE', 'timed out waiting for other large replies'));
    else if (!ReplyRoom.isTaken(reader)) {
      this.stalled.push(waiting);
      return true;
    } else {
      const leave = this.take(reader, bytes);
      if (leave === undefined) return false;
      resolve(leave);
    }
    this.kept.give(user, requestBytes);
    return true;
  }

  private take(reader: ReplyReader, wantedBytes: number): (() => void) | undefined {
    const { user } = reader;
    const bytes = Math.min(wantedBytes, MADE_BYTES_MAX / 2);
    if (!ReplyRoom.isTaken(reader) || !this.made.take(user, bytes)) return undefined;
    const give = (): void => {
      this.made.give(user, bytes);
      if (this.queues.size > 0) this.serve();
    };
    const freeMs = this.clock.nowMs() + bytes / BYTES_PER_MS;
    return () => {
      const restMs = freeMs - this.clock.nowMs();
      if (restMs < 1) give();
      else this.clock.setTimer(restMs, give);
    };
  }
}

interface Waiting {
  readonly reader: ReplyReader;
  readonly bytes: number;
  readonly requestBytes: number;
  readonly endMs: number;
  readonly resolve: (leave: () => void) => void;
  readonly reject: (error: RpcError) => void;
}

const BYTES_PER_MS = 100 * 1024;
/** Building this many bytes of replies takes about 10 ms. */
const MADE_BYTES_MAX = 16 * 1024 * 1024;
const KEPT_BYTES_MAX = 64 * 1024 * 1024;
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;
const POLL_MS = 5;
const RETRY_MS = 100;
/** How often a stream that waits for budget checks its abort signal. */
const SIGNAL_MS = 1_000;
