import { CLOSE_CODES, type Timer } from '../../../base/index.js';
import type { Stream, StreamHandler } from '../../../transport/index.js';
import { HELD_TOKEN_BYTES } from '../../wire/frame.js';
import type { CallHost } from '../host.js';
import type { HeldReply } from './held-reply.js';

/** A stream on which a client names the token of a held reply, and gets the reply. */
export class FetchStream implements StreamHandler {
  private readonly host: CallHost;
  private readonly stream: Stream;
  private readonly token = Buffer.alloc(HELD_TOKEN_BYTES);
  private tokenBytes = 0;
  /** Ends the wait for the token; `undefined` when nothing more is read. */
  private timer: Timer | undefined;
  private reply: HeldReply | undefined;

  constructor(host: CallHost, stream: Stream) {
    const { clock, limits } = host.server;
    this.host = host;
    this.stream = stream;
    stream.setClass('bulk');
    this.timer = clock.setTimer(limits.helloTimeoutMs, () => this.refuse(), { unref: true });
  }

  onData(data: Buffer, fin: boolean): void {
    if (this.timer === undefined) return;
    this.tokenBytes += data.copy(this.token, this.tokenBytes);
    if (this.tokenBytes < HELD_TOKEN_BYTES) {
      if (fin) this.refuse();
      return;
    }
    this.reply = this.host.server.heldReplies.claim(this.token, this.host.peerCalls.fingerprint);
    if (this.reply === undefined) {
      this.refuse();
      return;
    }
    this.stopReading();
    this.reply.sendOn(this.stream);
  }

  onReset(): void {
    this.refuse();
  }

  onStopped(): void {
    this.refuse();
  }

  onDrained(): void {
    this.reply?.writeMore();
  }

  /** Ends the stream. A reply stays held, and its caller asks for it on the connection of the call. */
  private refuse(): void {
    this.reply = undefined;
    this.stopReading();
    this.stream.reset(CLOSE_CODES.CANCELLED);
  }

  private stopReading(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.stream.stop(CLOSE_CODES.NONE);
  }
}
