import { type Clock, FixedQueue, Quota, RpcError } from '../../base/index.js';

/** Who waits for a reply. */
export interface ReplyReader {
  /** All connections with one certificate are one user. */
  readonly user: string;
  /** Bytes of earlier replies that the user's connection has not taken yet. */
  readonly unsentBytes: number;
}

/**
 * Limits the memory and the time for long replies. A request of 60 bytes can ask for 2 MiB, and commands of many clients
 * share an entry of the log, whose replies are all made at once: a thousand of them would take gigabytes, and seconds in
 * which the director does nothing else.
 *
 * So long replies wait until there is room for them, and until the client has taken those before. Each user has a queue,
 * and nobody gets more room than is left for the others. Room is free again after a time that depends on its size, so that
 * the director has time for other work however fast the replies are made.
 */
export class ReplyRoom {
  private readonly clock: Clock;
  /** Bytes of replies that are being made. */
  private readonly made = new Quota(MADE_BYTES_MAX);
  /** Bytes of requests that wait. */
  private readonly kept = new Quota(KEPT_BYTES_MAX);
  /** The first user is next. */
  private readonly queues = new Map<string, FixedQueue<Waiting>>();
  /** Requests whose connection has not taken its replies. They wait apart, because others may have the same certificate. */
  private stalled: Waiting[] = [];
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Whether a reply may be made at once, as far as the reader has taken those before. */
  static isTaken({ unsentBytes }: ReplyReader): boolean {
    return unsentBytes <= UNSENT_BYTES_MAX;
  }

  /**
   * Waits until there is room for a reply, and takes it. The function that it returns gives the room back, when the reply
   * is made.
   *
   * @param bytes length of the reply; more if it takes long to make
   * @param requestBytes length of the request, which is kept meanwhile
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

  /** Like {@link enter}, if there is room and nobody waits. So commands that need not wait keep their order. */
  enterNow(reader: ReplyReader, bytes: number): (() => void) | undefined {
    return this.queues.size === 0 ? this.take(reader, bytes) : undefined;
  }

  /**
   * Waits for as long as it takes until there is room for a long message of a stream, and runs `make` in it. The caller has to send
   * the message at once. Resolves with `undefined` if `signal` was aborted meanwhile.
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

  /** Lets in as many as there is room for. Users whose turn it was are behind the others. */
  private serve(): void {
    for (const [user, queue] of [...this.queues]) {
      let served = 0;
      for (let next = queue.peek(); next !== undefined && this.admit(next); next = queue.peek()) {
        queue.shift();
        served += 1;
      }
      // Who has nothing yet must not wait for ever behind those who need less room.
      if (queue.length > 0 && this.made.of(user) === 0) break;
      if (served > 0 || queue.length === 0) this.queues.delete(user);
      if (served > 0 && queue.length > 0) this.queues.set(user, queue);
    }
    if (this.queues.size + this.stalled.length === 0 || this.isScheduled) return;
    this.isScheduled = true;
    // Nobody says when a client has taken its replies.
    this.clock.setTimer(LOOK_MS, () => {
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

  /** Returns whether the request leaves its queue: there is room for its reply, its time is over, or its connection is stalled. */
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
/** To make so many bytes of replies takes some 10 ms. */
const MADE_BYTES_MAX = 16 * 1024 * 1024;
const KEPT_BYTES_MAX = 64 * 1024 * 1024;
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;
const LOOK_MS = 5;
const RETRY_MS = 100;
/** How often a stream that waits for room looks whether it was aborted. */
const SIGNAL_MS = 1_000;
