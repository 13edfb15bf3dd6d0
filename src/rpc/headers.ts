/** Headers that have a meaning for the framework. */
import type { Headers } from './service.js';

/** The user for whom a call is made. A gateway sets it, and nested calls inherit it. */
export const USER_HEADER = 'flotilla-user';

/**
 * The key under which the headers of a job's handler describe its attempt, as JSON. It is a symbol, so no caller can send it, and
 * a handler that forwards its headers does not pass it on.
 */
export const JOB_ATTEMPT = Symbol.for('flotilla-rpc.jobAttempt');

/**
 * Sent by a caller that reopens an interrupted server stream. If the method has `resume`, a draining server then ends the
 * stream immediately.
 *
 * A caller that lacks the `resume` function sends the method's name as the value. A server that has it confirms with the same
 * reply header, and sends each message as `[message, the input that continues after it]`.
 */
export const RESUME_HEADER = 'flotilla-resume';
/** The leader's address, in the reply of a director that has passed a request on. */
export const LEADER_HEADER = 'flotilla-leader';

/**
 * Sets a reply header. HTTP cannot combine cookies into one value, so an earlier `set-cookie` is kept as `set-cookie:N`, and the
 * keys stay in the order of the calls.
 */
export function setReplyHeader(headers: Record<string, string>, name: string, value: string): void {
  const earlier = headers[name];
  if (name === 'set-cookie' && earlier !== undefined) {
    delete headers[name];
    headers[`${name}:${Object.keys(headers).length}`] = earlier;
  }
  headers[name] = value;
}

/** The names and values that were passed to {@link setReplyHeader}. */
export function replyHeaderEntries(headers: Headers): [name: string, value: string][] {
  return Object.entries(headers).map(([name, value]) => [name.replace(/^(set-cookie):\d+$/, '$1'), value]);
}
