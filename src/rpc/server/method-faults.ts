import { describeThrown, LIMITS, type RpcCode, type RpcError } from '../../base/index.js';
import { loggedCauseOf } from './failure-log.js';

/** A call that has failed through no mistake of its caller. */
export interface Fault {
  readonly code: RpcCode;
  /** In milliseconds since the epoch. */
  readonly atMs: number;
  /** The text as the log shows it, also if the caller got a masked one. Only administrators may see it. */
  readonly message?: string | undefined;
  /** The id of its entry in this node's log, if it has one. */
  readonly failureId?: string | undefined;
}

/** How the calls of one application method have ended since the server started. */
export interface MethodOutcomes {
  readonly method: string;
  /** Calls that have succeeded, or that the handler has rejected as the caller's mistake. */
  readonly served: number;
  readonly openStreams: number;
  readonly faults: MethodFaults;
}

/** Counts the faults of one method, and keeps the latest. A successful call never reaches it. */
export class MethodFaults {
  readonly byCode = new Map<RpcCode, number>();
  /** Calls that the handler has served, but that did not end with a success. */
  excused = 0;
  latest: Fault | undefined;
  /** The wall-clock time of the first fault since a reader has cleared this field. */
  sinceMs: number | undefined;

  /** @param call set if its handler may have written the error's text */
  record(error: RpcError, atMs: number, call: object | undefined): void {
    const { code } = error;
    this.byCode.set(code, (this.byCode.get(code) ?? 0) + 1);
    this.sinceMs ??= atMs;
    if (call === undefined && error.message.length <= LIMITS.faultMessageCharsMax) {
      // An overloaded server sheds many calls, and has no time to clean its own texts.
      this.latest = { code, atMs, message: error.message };
      return;
    }
    const cause = call && loggedCauseOf(call);
    const message = excerptOf(cause || describeThrown(error));
    this.latest = { code, atMs, message, failureId: cause === undefined ? undefined : error.failureId };
  }
}

/** Returns a copy, because a slice would keep the whole text in memory. The copy has no lone surrogates. */
function excerptOf(text: string): string {
  const { faultMessageCharsMax } = LIMITS;
  return Buffer.from(
    text.length > faultMessageCharsMax ? `${text.slice(0, faultMessageCharsMax - 1)}…` : text,
  ).toString();
}
