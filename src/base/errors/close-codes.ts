/** Application error codes of CONNECTION_CLOSE, RESET_STREAM and STOP_SENDING (book: wire protocol, "Closing"). */
export const CLOSE_CODES = {
  /** No error. */
  NONE: 0,
  /** The node is shutting down, or the connection has stalled or reached a limit. Reconnect. */
  GOING_AWAY: 1,
  /** The peer violated the wire protocol. */
  PROTOCOL_VIOLATION: 2,
  /** The certificate, role or id was rejected. */
  UNAUTHENTICATED: 3,
  /** The two sides have no protocol version in common. */
  VERSION_UNSUPPORTED: 4,
  /** A limit of the receiver was exceeded. */
  EXCESSIVE_LOAD: 5,
  /** The sender has cancelled the call or stream. */
  CANCELLED: 6,
  /** A message exceeds the receiver's limit. This version does not send the code. */
  MESSAGE_TOO_LARGE: 7,
  /** The client has switched to a newer connection, or this one went silent. */
  REPLACED: 8,
  /** Internal error; details are only in the log of the node that failed. */
  INTERNAL: 9,
  /** The caller's deadline has passed. */
  DEADLINE_EXCEEDED: 10,
  /** The two sides belong to different clusters. */
  OTHER_CLUSTER: 11,
} as const;
