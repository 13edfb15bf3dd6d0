import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { type LoopBudget, loopBudget } from '../../base/index.js';
import { setImmediate } from '../../system/index.js';
import type { TcpContext } from './context.js';

/**
 * Sits between a TLS socket and its HTTP/2 session.
 *
 * It limits the session's parsing time per event-loop iteration. It also completes each write immediately and reports the
 * backlog to its owner, which counts it as buffered memory and pauses the streams.
 */
export class SocketPipe extends Duplex {
  /** When bytes last arrived. */
  heardMs: number;
  /** When bytes were last written. */
  sentMs: number;
  /** The number of writes so far. */
  writeCount = 0;
  /** The memory used by writes that the kernel has not accepted yet. */
  backlogBytes = 0;
  private readonly socket: Socket;
  private readonly context: TcpContext;
  private readonly onBacklog: (changeBytes: number) => void;
  private budget: LoopBudget;
  private work: 'peerConnections' | 'transfer' = 'peerConnections';
  private spentMs = 0;
  private isYielding = false;
  private discardsWrites = false;

  constructor(socket: Socket, context: TcpContext, onBacklog: (changeBytes: number) => void) {
    super({ readableHighWaterMark: READ_AHEAD_BYTES });
    this.socket = socket;
    this.context = context;
    this.budget = context.budget;
    this.onBacklog = onBacklog;
    this.heardMs = context.clock.nowMs();
    this.sentMs = this.heardMs;
    socket.on('data', this.onData);
  }

  /** Whether the session has parsed all that has arrived. */
  get hasParsedAll(): boolean {
    return this.destroyed || (this.readableLength === 0 && !this.isPaused() && this.socket.readableLength === 0);
  }

  /**
   * Reads in short slices, and only in every second iteration. A session sends in the iteration after the one in which
   * its streams were flushed, so a reply on another link would otherwise wait for two slices.
   */
  readAsBulk(): void {
    this.budget = loopBudget(this.context.clock, 'bulk');
    this.work = 'transfer';
  }

  discardWrites(): void {
    this.discardsWrites = true;
  }

  override _read(): void {
    if (!this.isYielding) this.socket.resume();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const { socket } = this;
    if (socket.writable && !this.discardsWrites) {
      let parts = chunks.map(({ chunk }) => chunk);
      const size = parts.reduce((sum, { length }) => sum + length, 0);
      // The socket joins corked writes without creating garbage, which pays off only for large parts.
      if (parts.length > 1 && size < parts.length * LARGE_PART_BYTES) parts = [Buffer.concat(parts, size)];
      const heldBytes = size + parts.length * WRITE_BYTES;
      this.writeCount += 1;
      this.sentMs = this.context.clock.nowMs();
      this.context.counters.bytesSent += size;
      const last = parts.pop() as Buffer;
      socket.cork();
      for (const part of parts) socket.write(part);
      socket.write(last, () => this.addBacklog(-heldBytes));
      socket.uncork();
      this.addBacklog(heldBytes);
    }
    done();
  }

  /** The socket stays open, and what it receives is discarded. */
  override _destroy(_error: Error | null, done: () => void): void {
    this.socket.off('data', this.onData).resume();
    done();
  }

  private addBacklog(changeBytes: number): void {
    this.backlogBytes += changeBytes;
    this.onBacklog(changeBytes);
  }

  private readonly onData = (chunk: Buffer): void => {
    const { clock, counters } = this.context;
    this.heardMs = clock.nowMs();
    counters.bytesReceived += chunk.length;
    const acceptsMore = this.push(chunk);
    this.spentMs += clock.nowMs() - this.heardMs;
    if (!this.isYielding && this.spentMs >= this.budget.sliceMs(this.work)) {
      this.isYielding = true;
      setImmediate(this.endSlice);
    }
    if (!this.destroyed && (!acceptsMore || this.isYielding)) this.socket.pause();
  };

  private readonly endSlice = (): void => {
    this.budget.spend(this.work, this.spentMs);
    this.spentMs = 0;
    if (this.work === 'transfer') setImmediate(this.endYield);
    else this.endYield();
  };

  private readonly endYield = (): void => {
    this.isYielding = false;
    if (this.readableLength < this.readableHighWaterMark) this.socket.resume();
  };
}

/** The approximate memory overhead of a pending write. A peer can cause many small ones. */
const WRITE_BYTES = 256;
const LARGE_PART_BYTES = 4 * 1024;
/** How much is read from the socket ahead of the session. */
const READ_AHEAD_BYTES = 64 * 1024;
