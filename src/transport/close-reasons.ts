import { CLOSE_CODES, LIMITS, type Reason } from '../base/index.js';

export interface CloseReason {
  /** What ended the connection: this side, the peer, an idle or handshake timeout, or a transport error. */
  readonly by: 'local' | 'peer' | 'timeout' | 'transport';
  /** The application error code of the close (0: none), or the QUIC transport error if `by` is `transport`. */
  readonly code: number;
  /** A one-line description. */
  readonly message: string;
  /** The matching error reason, for example `UNAUTHENTICATED` for a rejected certificate. */
  readonly reason: Reason;
  /** Whether the connection reached state `open`. */
  readonly wasOpen: boolean;
}

/** The reason for a close that this node initiated or detected. */
export function closedLocally(by: CloseReason['by'], code: number, message: string, wasOpen: boolean): CloseReason {
  return { by, code, message, reason: wasOpen ? 'CONNECTION_LOST' : 'CONNECT_FAILED', wasOpen };
}

/** The reason for a close that carried one of `CLOSE_CODES` and a message. */
export function closedWithCode(by: 'local' | 'peer', code: number, sent: Uint8Array, wasOpen: boolean): CloseReason {
  const message = printable(sent) || `closed by ${by === 'peer' ? 'the peer' : 'this node'} with code ${code}`;
  const closed = closedLocally(by, code, message, wasOpen);
  return { ...closed, reason: APPLICATION_REASONS[code] ?? closed.reason };
}

export function certificateRejected(message: string, wasOpen: boolean): CloseReason {
  return { by: 'local', code: CLOSE_CODES.UNAUTHENTICATED, message, reason: 'UNAUTHENTICATED', wasOpen };
}

export function overloaded(message: string): CloseReason {
  return { by: 'local', code: CLOSE_CODES.EXCESSIVE_LOAD, message, reason: 'OVERLOADED', wasOpen: true };
}

export const UNSENT_LIMIT_MESSAGE = `more than ${LIMITS.connectionBufferBytesMax} bytes are buffered for a peer that does not read them`;

/** The close message as sent to the peer, truncated to fit in one datagram. */
export function peerText(message: string): Buffer {
  return Buffer.from(message).subarray(0, CLOSE_REASON_BYTES_MAX);
}

/** Sanitises text from a peer for logs: one line of at most 200 characters. */
export function printable(text: Uint8Array): string {
  return Buffer.from(text)
    .toString('utf8', 0, 400)
    .replaceAll(/[\p{C}\p{Zl}\p{Zp}]+/gu, ' ')
    .trim()
    .slice(0, 200);
}

const CLOSE_REASON_BYTES_MAX = 256;

/** The reasons that close codes stand for. */
export const APPLICATION_REASONS: Partial<Record<number, Reason>> = {
  [CLOSE_CODES.UNAUTHENTICATED]: 'UNAUTHENTICATED',
  [CLOSE_CODES.EXCESSIVE_LOAD]: 'OVERLOADED',
  [CLOSE_CODES.PROTOCOL_VIOLATION]: 'PEER_VIOLATION',
  // Like a rejected certificate, it happens before any call is read, and waiting does not help.
  [CLOSE_CODES.VERSION_UNSUPPORTED]: 'UNAUTHENTICATED',
};
