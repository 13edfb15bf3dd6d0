import type { Http2Session, Http2Stream, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { CLOSE_CODES, type PeerIdentity, type Timer } from '../../base/index.js';
import { queueMicrotask, setImmediate } from '../../system/index.js';
import { type CloseReason, closedLocally, printable } from '../close-reasons.js';
import type { TcpContext } from './context.js';
import { SocketPipe } from './socket-pipe.js';
import { closeFrame, EMPTY_SETTINGS, encodeNotice, NOTICE, readClose, readNotices } from './wire.js';

/**
 * One TCP connection with TLS and an HTTP/2 session. A `TcpConnection` has one per traffic class in use.
 *
 * After the TLS handshake, the dialler or listener calls `start`, exchanges greetings, and calls `open`, which hands
 * the link to its connection. If it ends before that, `onFailed` is called.
 *
 * The kernel answers bytes for a closed socket with RST, which can discard the close reason and ends some tunnels, such
 * as `kubectl port-forward`. So both sides read until the peer's stream ends, and only the side that closes first sends
 * anything: its process may have exited by the time that an answer arrives.
 */
export class TcpLink {
  /** Resolves when the socket is closed. */
  readonly socketClosed: Promise<void>;
  readonly socket: TLSSocket;
  session: Http2Session | undefined;
  /** The identity that the peer presented on this link. After a renewal, links may have different certificates. */
  peer: PeerIdentity | undefined;
  /** This node's certificates when the handshake began. @internal */
  ownChain: string;
  rttMs = 0;
  isEnded = false;
  isBulk = false;
  /** Stream writes that the session has not sent yet. */
  pendingWrites = 0;
  /** When stream data was last sent or received. */
  usedMs = Number.NEGATIVE_INFINITY;
  /** When the PING that awaits its acknowledgement was sent. */
  pingedMs: number | undefined;
  private readonly context: TcpContext;
  private readonly isClient: boolean;
  private readonly onFailed: (reason: CloseReason) => void;
  private owner: TcpLinkOwner | undefined;
  private pipe: SocketPipe | undefined;
  private notices: Http2Stream | undefined;
  private partialNotice: Buffer = Buffer.alloc(0);
  private aliveTimer: Timer | undefined;
  private writeCountAtData: number | undefined;
  private pausedAtWrite: number | undefined;
  private pausedChecks = 0;

  constructor(context: TcpContext, socket: TLSSocket, isClient: boolean, onFailed: (reason: CloseReason) => void) {
    this.context = context;
    this.socket = socket;
    this.ownChain = context.tls.chain;
    this.isClient = isClient;
    this.onFailed = onFailed;
    let cause = 'the peer has closed the TCP connection without a reason';
    socket.setNoDelay(true);
    socket.on('error', (error) => {
      cause = `the TCP connection has failed: ${causeOf(error)}`;
    });
    // By default, Node.js would answer with a TLS alert.
    socket.once('end', () => socket.destroy());
    this.socketClosed = new Promise((resolve) => socket.once('close', () => resolve()));
    void this.socketClosed.then(() => this.endWhenRead(cause, READ_ITERATIONS_MAX));
  }

  get heardMs(): number {
    return this.pipe?.heardMs ?? Number.NEGATIVE_INFINITY;
  }

  get sentMs(): number {
    return this.pipe?.sentMs ?? Number.NEGATIVE_INFINITY;
  }

  /** Bytes that the session has sent and the kernel has not accepted yet. */
  get backlogBytes(): number {
    return this.pipe?.backlogBytes ?? 0;
  }

  get isCongested(): boolean {
    return this.backlogBytes > BACKLOG_BYTES;
  }

  /** Whether the keys are nearing their usage limit. Node.js cannot initiate a TLS key update. */
  get isWornOut(): boolean {
    return this.socket.bytesRead + this.socket.bytesWritten > KEY_BYTES_MAX;
  }

  /** Starts HTTP/2 with the session that `begin` creates. */
  start<Session extends Http2Session>(begin: (pipe: Duplex) => Session): Session {
    this.pipe = new SocketPipe(this.socket, this.context, this.onBacklog);
    const session = begin(this.pipe);
    this.session = session;
    session.on('error', (error) => this.closeForViolation(`HTTP/2 has failed: ${causeOf(error)}`));
    session.on('close', () => this.closeForViolation('the HTTP/2 session has ended'));
    session.on('goaway', (code: number, _last: number, data?: Buffer) => {
      const reason = readClose(data, this.owner !== undefined);
      if (reason === undefined) this.closeForViolation(`the peer has ended HTTP/2 with error ${code}`);
      else this.end(reason);
    });
    // The connection window starts at 65,535 bytes, regardless of the settings.
    session.setLocalWindowSize(Math.max(65_535, this.context.options.connectionWindowBytes));
    return session;
  }

  /** Makes the link yield the event loop to the other classes. Call it after `start`. */
  readAsBulk(): void {
    this.isBulk = true;
    this.pipe?.readAsBulk();
  }

  /** The greetings have been exchanged on `notices`, which stays open. */
  open(owner: TcpLinkOwner, notices: Http2Stream, peer: PeerIdentity): void {
    const { counters } = this.context;
    this.owner = owner;
    this.notices = notices;
    this.peer = peer;
    if (this.socket.isSessionReused()) counters.handshakesResumed += 1;
    else counters.handshakesFull += 1;
    // A notice may refer to a stream whose request just preceded it, and Node.js emits requests on the next tick.
    notices.on('data', (chunk: Buffer) => queueMicrotask(() => this.onNotices(chunk)));
    notices.on('close', () => this.onStreamBroken());
    owner.onBacklog(this, this.backlogBytes);
    this.ping();
  }

  /** A request after the greeting has arrived. */
  onRequest(http2Stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    if (!this.isEnded) this.owner?.onRequest(this, http2Stream, headers);
  }

  notify(type: number, id: number, value: number): void {
    const { notices } = this;
    if (this.isEnded || notices?.writable !== true) return;
    notices.write(encodeNotice(type, id, value));
    if (notices.writableLength > NOTICES_BYTES + NOTICES_BYTES_PER_STREAM * this.context.options.streamsMax) {
      this.close(closedLocally('local', CLOSE_CODES.EXCESSIVE_LOAD, 'the peer does not read its notices', true));
    }
  }

  onStreamWrite(): void {
    this.pendingWrites += 1;
    this.usedMs = this.context.clock.nowMs();
  }

  /** The kernel acknowledges data even while this process is paused, so the sender needs another liveness signal. */
  onStreamData(): void {
    this.usedMs = Math.max(this.usedMs, this.heardMs);
    // A server waits for no answers. It only has an idle timeout, for which keep-alives are enough.
    if (this.isClient && this.context.options.keepAliveMs > 0) return;
    this.writeCountAtData = this.pipe?.writeCount;
    this.aliveTimer ??= this.context.clock.setTimer(ALIVE_DELAY_MS, this.sendAliveNotice, { unref: true });
  }

  /** A stream has closed before both of its directions ended. Flotilla never sends RST_STREAM. */
  onStreamBroken(): void {
    // The session reports a better cause if it has failed.
    if (this.session?.destroyed === false) this.closeForViolation('the peer has reset an HTTP/2 stream');
  }

  /** Elicits a response from the peer, and measures the RTT. */
  ping(): void {
    if (this.pingedMs !== undefined || this.isEnded || this.session?.destroyed !== false) return;
    this.pingedMs = this.context.clock.nowMs();
    this.session.ping((error, durationMs) => {
      this.pingedMs = undefined;
      if (error === null) this.rttMs = this.rttMs === 0 ? durationMs : (7 * this.rttMs + durationMs) / 8;
    });
  }

  closeForViolation(message: string): void {
    const reason = closedLocally('transport', CLOSE_CODES.PROTOCOL_VIOLATION, message, this.owner !== undefined);
    this.close(this.owner === undefined ? reason : { ...reason, reason: 'PEER_VIOLATION' });
  }

  /** Closes the link from this side. The peer receives pending writes first, then the reason. */
  close(reason: CloseReason): void {
    if (!this.markEnded(reason)) return;
    if (this.session !== undefined) this.flush(reason, FLUSH_POLLS, FLUSH_ITERATIONS);
    else if (this.socket.connecting || reason.by === 'timeout') this.socket.destroy();
    else this.flush(reason, 0, 0);
  }

  /** After some protocol errors a session sends GOAWAY and stops reading, without an event. Call this periodically. */
  checkSession(): void {
    const { pipe } = this;
    // A session also stops reading during each write.
    const pausedAtWrite = pipe?.isPaused() === true ? pipe.writeCount : undefined;
    this.pausedChecks = pausedAtWrite !== undefined && pausedAtWrite === this.pausedAtWrite ? this.pausedChecks + 1 : 0;
    this.pausedAtWrite = pausedAtWrite;
    if (this.pausedChecks >= 2) this.closeForViolation('HTTP/2 has failed: the peer has sent an invalid frame');
  }

  private flush(reason: CloseReason, pollsLeft: number, iterationsLeft: number): void {
    const { socket } = this;
    const { clock } = this.context;
    if (this.pendingWrites > 0 && pollsLeft > 0)
      clock.setTimer(1, () => this.flush(reason, pollsLeft - 1, iterationsLeft));
    else if (iterationsLeft > 0) setImmediate(() => this.flush(reason, 0, iterationsLeft - 1));
    else {
      const frame = closeFrame(reason, this.isClient);
      if (socket.writable) {
        if (this.session !== undefined) socket.write(frame);
        else if (!this.isClient) socket.write(Buffer.concat([EMPTY_SETTINGS, frame]));
        socket.end();
      }
      const isOrderly = this.owner !== undefined && reason.by === 'local' && ORDERLY_CODES.includes(reason.code);
      this.release(isOrderly ? ORDERLY_LINGER_MS : LINGER_MS);
    }
  }

  /** Ends the link without sending anything, because the peer has closed it. */
  private end(reason: CloseReason): void {
    if (!this.markEnded(reason)) return;
    this.pipe?.discardWrites();
    // Let the streams emit their end events first.
    setImmediate(() => this.release(LINGER_MS));
  }

  /** The peer's reason may be among the bytes that the session has not parsed yet. */
  private endWhenRead(cause: string, iterationsLeft: number): void {
    if (this.isEnded) return;
    if (this.pipe?.hasParsedAll === false && iterationsLeft > 0)
      setImmediate(() => this.endWhenRead(cause, iterationsLeft - 1));
    else this.end(closedLocally('transport', 0, cause, this.owner !== undefined));
  }

  /** All closes go through here. Returns whether this is the first. */
  private markEnded(reason: CloseReason): boolean {
    if (this.isEnded) return false;
    this.isEnded = true;
    this.aliveTimer?.cancel();
    if (this.owner === undefined) this.onFailed(reason);
    else this.owner.onLinkEnded(this, reason);
    return true;
  }

  /** Frees the session, and discards input until the peer's stream ends or `lingerMs` has passed. */
  private release(lingerMs: number): void {
    this.session?.destroy();
    this.pipe?.destroy();
    this.socket.resume();
    const linger = this.context.clock.setTimer(lingerMs, () => this.socket.destroy(), { unref: true });
    void this.socketClosed.then(() => linger.cancel());
  }

  private onNotices(chunk: Buffer): void {
    const bytes = this.partialNotice.length === 0 ? chunk : Buffer.concat([this.partialNotice, chunk]);
    this.partialNotice = readNotices(bytes, (type, id, value) => this.owner?.onNotice(this, type, id, value));
  }

  private readonly sendAliveNotice = (): void => {
    this.aliveTimer = undefined;
    if (this.pipe?.writeCount === this.writeCountAtData) this.notify(NOTICE.ALIVE, 0, 0);
  };

  private readonly onBacklog = (changeBytes: number): void => {
    if (this.owner !== undefined) this.owner.onBacklog(this, changeBytes);
    else if (this.isCongested) this.closeForViolation('the peer does not read during the handshake');
  };
}

/** The connection of an open link. Its methods do not throw. */
export interface TcpLinkOwner {
  onRequest(link: TcpLink, http2Stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void;
  onNotice(link: TcpLink, type: number, id: number, value: number): void;
  onBacklog(link: TcpLink, changeBytes: number): void;
  onLinkEnded(link: TcpLink, reason: CloseReason): void;
}

/** A no-op `error` listener for HTTP/2 streams, whose `close` event follows. */
export function ignoreError(): void {}

/** OpenSSL's error messages span several lines and include its source file names. */
function causeOf(error: NodeJS.ErrnoException & { readonly reason?: string }): string {
  return printable(Buffer.from(error.reason ?? (error.message || String(error.code))));
}

/** Above this backlog, streams stop writing to the session. */
const BACKLOG_BYTES = 256 * 1024;
/** QUIC's default `max_ack_delay` (RFC 9000, section 18.2). */
const ALIVE_DELAY_MS = 25;
/** Maximum size of unsent notices. A stream causes at most four. */
const NOTICES_BYTES = 64 * 1024;
const NOTICES_BYTES_PER_STREAM = 128;
/** How many 1 ms polls a close waits for writes that are blocked by flow control. */
const FLUSH_POLLS = 50;
/** How long it then waits for the peer's close, which may be queued behind data. */
const ORDERLY_LINGER_MS = 10_000;
const ORDERLY_CODES: readonly number[] = [CLOSE_CODES.NONE, CLOSE_CODES.GOING_AWAY, CLOSE_CODES.REPLACED];
/** The same after a close that a peer can provoke, and so could use to hold many sockets. */
const LINGER_MS = 1_000;
/** A session completes a write in one event-loop iteration, and sends the accumulated frames in the next. */
const FLUSH_ITERATIONS = 3;
/** About 33 % of the usage limit of an AES-GCM key (RFC 8446, section 5.5). */
const KEY_BYTES_MAX = 2 ** 37;
const READ_ITERATIONS_MAX = 100;
