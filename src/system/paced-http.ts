import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { Server as TlsServer } from 'node:https';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type Clock, FixedQueue, type LoopBudget, loopBudget } from '../base/index.js';
import { systemClock } from './clock.js';

/**
 * Limits what one client can do to a server of `node:http`: it reads requests in parts ({@link PacedSocket}), and ends a connection
 * with too many unanswered ones. The socket of a request is a `PacedSocket` then.
 */
export function paceServer(server: Server): void {
  const turns = new HttpTurns(systemClock);
  const event = server instanceof TlsServer ? 'secureConnection' : 'connection';
  const [serve] = server.listeners(event);
  server.removeAllListeners(event);
  server.on(event, (socket: Socket) => serve?.call(server, new PacedSocket(socket, turns)));
  endLongQueues(server);
}

/** Clients wait for the answer before they send the next request, so a long queue serves only to fill the memory. */
export function endLongQueues(server: Server): void {
  const unanswered = new WeakMap<object, number>();
  server.prependListener('request', ({ socket }: IncomingMessage, response: ServerResponse) => {
    const count = (unanswered.get(socket) ?? 0) + 1;
    unanswered.set(socket, count);
    if (socket instanceof PacedSocket) socket.countRequest();
    if (count > UNANSWERED_MAX) socket.destroy();
    response.once('close', () => unanswered.set(socket, (unanswered.get(socket) ?? 1) - 1));
  });
}

/**
 * Gives a server of `node:http` what a client sends in small parts, when there is time for them. Pass it to the server with
 * `emit('connection', socket)`.
 *
 * Node.js reads up to 64 KiB at once and begins all requests in them. Those can be 2,000 requests of 32 bytes, which hold the event
 * loop for 100 ms, however short their answers are.
 */
export class PacedSocket extends Duplex {
  readonly source: Socket;
  private readonly turns: HttpTurns;
  /** What has been received and not been passed on. Nothing else is received until then. */
  private rest: Buffer | undefined;
  private isWaiting = false;
  /** Whether a part has been passed on. */
  private isKnown = false;

  /** @param turns all connections of a server share it */
  constructor(source: Socket, turns: HttpTurns) {
    super({ allowHalfOpen: source.allowHalfOpen, readableHighWaterMark: PART_BYTES });
    this.source = source;
    this.turns = turns;
    source.on('data', (chunk: Buffer) => {
      source.pause();
      this.rest = chunk;
      this.proceed();
    });
    source.on('end', () => this.push(null));
    source.on('timeout', () => this.emit('timeout'));
    source.on('error', (error) => this.destroy(error));
    source.on('close', () => this.destroy());
  }

  /** Bytes that the client has not taken yet. */
  get waitingBytes(): number {
    return this.writableLength;
  }

  /** The server ends idle connections with it. */
  setTimeout(ms: number, onTimeout?: () => void): this {
    this.source.setTimeout(ms);
    if (onTimeout !== undefined) this.once('timeout', onTimeout);
    return this;
  }

  /**
   * The server makes an error for each request that has no answer when its connection is closed. With its stack, that takes longer than
   * to answer the request.
   */
  override emit(event: string | symbol, ...args: unknown[]): boolean {
    if (event !== 'close') return super.emit(event, ...args);
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    try {
      return super.emit(event, ...args);
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
  }

  override _read(): void {
    if (this.rest === undefined) this.source.resume();
    else this.proceed();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    this.source.write(chunk, done);
  }

  override _final(done: (error?: Error | null) => void): void {
    this.source.end(done);
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.source.destroy();
    done(error);
  }

  /** Counts the time for a request that has begun. The server calls it. */
  countRequest(): void {
    this.turns.charge(REQUEST_MS);
  }

  /** Passes the next part on, now or later. */
  private proceed(): void {
    if (this.isWaiting) return;
    this.isWaiting = true;
    this.turns.take(this.passOn);
  }

  private readonly passOn = (): void => {
    const { rest } = this;
    this.isWaiting = false;
    if (rest === undefined || this.destroyed) return;
    if (!this.isKnown) this.turns.charge(CONNECTION_MS);
    this.isKnown = true;
    this.rest = rest.length > PART_BYTES ? rest.subarray(PART_BYTES) : undefined;
    this.push(rest.subarray(0, PART_BYTES));
  };
}

/**
 * Lets the clients of an HTTP/1.1 server take turns, so that all of them together use at most half of the event loop's time, in short
 * pieces. A call of another protocol needs several turns of the event loop. Thousands of requests that are begun, or given up,
 * in each of these would delay it by a hundred milliseconds.
 */
export class HttpTurns {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly waiting = new FixedQueue<() => void>();
  private isScheduled = false;
  /** The time that requests have taken lately. Time without them reduces it. */
  private spentMs = 0;
  private lastMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
  }

  /** Calls `read`, which passes received bytes on to the server, now if there is time, and otherwise in a later turn. */
  take(read: () => void): void {
    this.elapse();
    if (this.waiting.length === 0 && this.spentMs < this.budget.sliceMs('http')) {
      this.run(read);
      return;
    }
    this.waiting.push(read);
    this.schedule();
  }

  /** Counts what a request or a connection takes beside the reading: its answer, and its end. */
  charge(ms: number): void {
    this.elapse();
    this.spentMs += ms;
    this.budget.spend('http', ms);
  }

  private elapse(): void {
    const nowMs = this.clock.nowMs();
    this.spentMs = Math.max(0, this.spentMs - (nowMs - this.lastMs));
    this.lastMs = nowMs;
  }

  private run(read: () => void): void {
    const startMs = this.clock.nowMs();
    read();
    this.lastMs = this.clock.nowMs();
    this.spentMs += this.lastMs - startMs;
    this.budget.spend('http', this.lastMs - startMs);
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.clock.setTimer(Math.max(1, this.spentMs), this.beginTurn);
  }

  private readonly beginTurn = (): void => {
    this.isScheduled = false;
    this.elapse();
    while (this.waiting.length > 0 && this.spentMs < this.budget.sliceMs('http'))
      this.run(this.waiting.shift() as () => void);
    if (this.waiting.length > 0) this.schedule();
  };
}

const UNANSWERED_MAX = 10;

/** The shortest requests have some 30 bytes, and each takes a tenth of a millisecond when its connection is closed. */
const PART_BYTES = 512;
/** What it takes to answer a short request, or to give it up, beside reading it. */
const REQUEST_MS = 0.1;
/** What it takes to accept and to end a connection. */
const CONNECTION_MS = 0.5;
