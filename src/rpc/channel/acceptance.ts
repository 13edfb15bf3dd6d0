import type { Timer } from '../../base/index.js';
import type { AttemptMessages, ResendableSource } from '../messages/resendable-source.js';
import { ACCEPT_FEATURE } from '../wire/hello.js';
import type { ClientConnection } from './connection.js';

/**
 * Decides until when the input of one attempt is kept for another. A server with the feature `accept` reports when its handler
 * begins to read. An older one does not, but it rejects a call as soon as it reads the head, so its silence counts instead.
 */
export class Acceptance {
  /** What the attempt sends. */
  readonly messages: AttemptMessages;
  private readonly connection: ClientConnection;
  private readonly source: ResendableSource;
  private readonly openedMs: number;
  private timer: Timer | undefined;

  constructor(connection: ClientConnection, source: ResendableSource) {
    this.connection = connection;
    this.source = source;
    this.openedMs = connection.options.clock.nowMs();
    this.messages = source.beginAttempt(() => this.presumeAfter(SILENCE_AT_LIMIT_MS));
    this.presumeAfter(SILENCE_MS);
  }

  /** A handler has used the input, or may have. */
  confirm(): void {
    this.timer?.cancel();
    this.source.commit();
  }

  /**
   * The server has answered with an error. An older server also passes on the errors of a handler's nested calls as not
   * executed, so only its own rejections count, which have the call id 0.
   */
  onErrorFrame(callId: number): void {
    if (callId !== 0 && !this.isReported) this.confirm();
  }

  /** The attempt has ended, and no handler has run. */
  onRejected(): void {
    this.timer?.cancel();
  }

  private get isReported(): boolean {
    return this.connection.ack?.features.includes(ACCEPT_FEATURE) === true;
  }

  private presumeAfter(silenceMs: number): void {
    if (this.isReported) return;
    const { clock } = this.connection.options;
    const roundTripMs = this.connection.connection?.rttMs() ?? 0;
    const check = (): void => {
      // The server reads no call before the hello.
      if (this.connection.ack === undefined) this.timer = clock.setTimer(silenceMs, check);
      else if (!this.isReported) this.confirm();
    };
    this.timer?.cancel();
    this.timer = clock.setTimer(Math.max(0, this.openedMs + 2 * roundTripMs + silenceMs - clock.nowMs()), check);
  }
}

const SILENCE_MS = 5_000;
/** Shorter, because the upload waits meanwhile. Flow control usually stops a rejected upload before it reaches the limit. */
const SILENCE_AT_LIMIT_MS = 100;
