import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type Clock, SlicedQueue, withoutStackTraces } from '../base/index.js';
import { systemClock } from './clock.js';
import { loadWithRealTimers } from './time/real-timers.js';

const { Server: TlsServer } = loadWithRealTimers<typeof import('node:https')>('node:https');

/**
 * Limits the load that one client can put on a `node:http` server: it reads requests in parts ({@link PacedSocket}),
 * and closes a connection with too many unanswered requests. Each request's socket is then a `PacedSocket`.
 */
export function paceServer(server: Server): void {
  const scheduler = new HttpScheduler(systemClock);
  const event = server instanceof TlsServer ? 'secureConnection' : 'connection';
  const [serve] = server.listeners(event);
  server.removeAllListeners(event);
  server.on(event, (socket: Socket) => serve?.call(server, new PacedSocket(socket, scheduler)));
  limitPipelining(server);
}

/** Normal clients do not pipeline requests, so a long queue would only fill memory. */
export function limitPipelining(server: Server): void {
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
 * Feeds a client's data to a `node:http` server in small parts, as the time budget allows. Pass it to the server with
 * `emit('connection', socket)`.
 *
 * Node.js reads up to 64 KiB at a time and starts every request in it. That can be 2,000 requests of 32 bytes, which
 * block the event loop for 100 ms, however short their responses are.
 */
export class PacedSocket extends Duplex {
  readonly source: Socket;
  private readonly scheduler: HttpScheduler;
  /** Received data that has not been passed on yet. The source stays paused until it has. */
  private rest: Buffer | undefined;
  private isWaiting = false;
  /** Whether a part has been passed on. */
  private isKnown = false;

  /** @param scheduler the scheduler that all connections of a server share */
  constructor(source: Socket, scheduler: HttpScheduler) {
    super({ allowHalfOpen: source.allowHalfOpen, readableHighWaterMark: PART_BYTES });
    this.source = source;
    this.scheduler = scheduler;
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

  /** Bytes that the client has not read yet. */
  get waitingBytes(): number {
    return this.writableLength;
  }

  /** The server uses this to close idle connections. */
  setTimeout(ms: number, onTimeout?: () => void): this {
    this.source.setTimeout(ms);
    if (onTimeout !== undefined) this.once('timeout', onTimeout);
    return this;
  }

  /**
   * On close, the server creates an error for each unanswered request. Capturing its stack trace would take longer than
   * answering the request.
   */
  override emit(event: string | symbol, ...args: unknown[]): boolean {
    if (event !== 'close') return super.emit(event, ...args);
    return withoutStackTraces(() => super.emit(event, ...args));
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

  /** Charges the estimated cost of a new request. Called by the server. */
  countRequest(): void {
    this.scheduler.charge(REQUEST_MS);
  }

  /** Passes the next part on, now or later. */
  private proceed(): void {
    if (this.isWaiting) return;
    this.isWaiting = true;
    this.scheduler.take(this.passOn);
  }

  private readonly passOn = (): void => {
    const { rest } = this;
    this.isWaiting = false;
    if (rest === undefined || this.destroyed) return;
    if (!this.isKnown) this.scheduler.charge(CONNECTION_MS);
    this.isKnown = true;
    this.rest = rest.length > PART_BYTES ? rest.subarray(PART_BYTES) : undefined;
    this.push(rest.subarray(0, PART_BYTES));
  };
}

/**
 * Schedules the clients of an HTTP/1.1 server round-robin in short slices, so that together they use at most 50 % of
 * the event loop's time. A call in another protocol needs several event-loop iterations. Starting or aborting thousands
 * of requests in each of them would delay that call by 100 ms.
 */
export class HttpScheduler extends SlicedQueue {
  private lastMs = 0;

  constructor(clock: Clock) {
    super(clock, 'http');
  }

  /** Calls `read`, which passes received bytes to the server: now if the budget allows, otherwise later. */
  take(read: () => void): void {
    this.refill();
    if (this.isFree) this.run(read);
    else this.push(() => this.run(read));
  }

  /** Charges the cost of a request or connection other than reading: responding and closing. */
  override charge(ms: number): void {
    this.refill();
    super.charge(ms);
  }

  protected awaitSlice(runSlice: () => void): void {
    this.clock.setTimer(Math.max(1, this.spentMs), runSlice);
  }

  /** The time spent on requests decays while none are being read. */
  protected refill(): void {
    const nowMs = this.clock.nowMs();
    this.spentMs = Math.max(0, this.spentMs - (nowMs - this.lastMs));
    this.lastMs = nowMs;
  }

  private run(read: () => void): void {
    const startMs = this.clock.nowMs();
    read();
    this.lastMs = this.clock.nowMs();
    super.charge(this.lastMs - startMs);
  }
}

const UNANSWERED_MAX = 10;

/** The shortest requests have about 30 bytes, and each takes 0.1 ms when its connection is closed. */
const PART_BYTES = 512;
/** The cost of answering or aborting a short request, excluding reading it. */
const REQUEST_MS = 0.1;
/** The cost of accepting and closing a connection. */
const CONNECTION_MS = 0.5;
