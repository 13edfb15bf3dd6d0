/** Application error codes of CONNECTION_CLOSE, RESET_STREAM and STOP_SENDING (book: wire protocol, codes). */
export const CLOSE_CODES = {
  /** Nothing is wrong. */
  NONE: 0,
  /** The node is shutting down or the connection has reached its maximum age: reconnect. */
  GOING_AWAY: 1,
  /** The peer broke the wire protocol. */
  PROTOCOL_VIOLATION: 2,
  /** The certificate, the role or the id was refused. */
  UNAUTHENTICATED: 3,
  /** The two sides have no protocol version in common. */
  VERSION_UNSUPPORTED: 4,
  /** A limit of the receiver was exceeded. */
  EXCESSIVE_LOAD: 5,
  /** The sender has given up the call or the stream. */
  CANCELLED: 6,
  /** A message is longer than the receiver accepts. This version does not send the code. */
  MESSAGE_TOO_LARGE: 7,
  /** The client uses a newer connection, or has heard nothing on this one. */
  REPLACED: 8,
  /** The receiver failed; details are in its log only. */
  INTERNAL: 9,
  /** The time for the call has run out at the caller. */
  DEADLINE_EXCEEDED: 10,
} as const;
