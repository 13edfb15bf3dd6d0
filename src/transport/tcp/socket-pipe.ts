import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { TcpContext } from './context.js';

/**
 * Sits between a TLS socket and its HTTP/2 session.
 *
 * `node:http2` reads nothing while one of its writes is incomplete. With windows larger than the socket buffers, two
 * nodes that both send would deadlock. So this stream completes each write immediately and reports the backlog to its
 * owner, which pauses the streams. It also limits the session's parsing time per event-loop iteration.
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
  private spentMs = 0;
  private isYielding = false;
  private discardsWrites = false;

  constructor(socket: Socket, context: TcpContext, onBacklog: (changeBytes: number) => void) {
    super({ readableHighWaterMark: READ_AHEAD_BYTES });
    this.socket = socket;
    this.context = context;
    this.onBacklog = onBacklog;
    this.heardMs = context.clock.nowMs();
    this.sentMs = this.heardMs;
    socket.on('data', this.onData);
  }

  /** Whether the session has parsed all that has arrived. */
  get hasParsedAll(): boolean {
    return this.destroyed || (this.readableLength === 0 && !this.isPaused() && this.socket.readableLength === 0);
  }

  discardWrites(): void {
    this.discardsWrites = true;
  }

  override _read(): void {
    if (!this.isYielding) this.socket.resume();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    if (this.socket.writable && !this.discardsWrites) {
      // A single buffer yields full TLS records and one system call.
      const bytes =
        chunks.length === 1 ? (chunks[0]?.chunk as Buffer) : Buffer.concat(chunks.map(({ chunk }) => chunk));
      const heldBytes = bytes.length + WRITE_BYTES;
      this.writeCount += 1;
      this.sentMs = this.context.clock.nowMs();
      this.context.counters.bytesSent += bytes.length;
      this.socket.write(bytes, () => this.addBacklog(-heldBytes));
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
    const { clock, budget, counters } = this.context;
    this.heardMs = clock.nowMs();
    counters.bytesReceived += chunk.length;
    const acceptsMore = this.push(chunk);
    this.spentMs += clock.nowMs() - this.heardMs;
    if (!this.isYielding && this.spentMs >= budget.sliceMs('peerConnections')) {
      this.isYielding = true;
      setImmediate(this.endYield);
    }
    if (!this.destroyed && (!acceptsMore || this.isYielding)) this.socket.pause();
  };

  private readonly endYield = (): void => {
    this.context.budget.spend('peerConnections', this.spentMs);
    this.spentMs = 0;
    this.isYielding = false;
    if (this.readableLength < this.readableHighWaterMark) this.socket.resume();
  };
}

/** The approximate memory overhead of a pending write. A peer can cause many small ones. */
const WRITE_BYTES = 256;
/** How much is read from the socket while the session waits for a write to complete. */
const READ_AHEAD_BYTES = 64 * 1024;
