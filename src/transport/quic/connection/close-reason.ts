import { CLOSE_CODES, type Reason } from '../../../base/index.js';
import { type CloseReason, closedLocally, closedWithCode, printable } from '../../close-reasons.js';
import type { NativeConnection, NativeConnectionError } from '../native.js';

/**
 * Converts the error with which quiche closed a connection into a `CloseReason`. `errorCode` is an application code if
 * `isApp` is true. Otherwise it is a QUIC transport error (RFC 9000, section 20.1), or 0x100 plus a TLS alert (RFC
 * 9001, section 4.8).
 */
export function closeReasonOf(error: NativeConnectionError, by: 'local' | 'peer', wasOpen: boolean): CloseReason {
  const code = error.errorCode;
  const sent = Buffer.from(error.reason);
  if (error.isApp) return closedWithCode(by, code, sent, wasOpen);
  const text = printable(sent);
  const fallback: Reason = wasOpen ? 'CONNECTION_LOST' : 'CONNECT_FAILED';
  const alert = code >= 0x100 && code <= 0x1ff ? code - 0x100 : undefined;
  const side = by === 'peer' ? 'the peer refused' : 'this node refused';
  if (alert !== undefined) {
    const known = TLS_ALERTS[alert];
    return {
      by: 'transport',
      code,
      message: `${side}: ${known?.[1] ?? `TLS alert ${alert}`}`,
      reason: known?.[0] ?? fallback,
      wasOpen,
    };
  }
  const name = TRANSPORT_ERRORS[code] ?? `error ${code}`;
  return {
    by: 'transport',
    code,
    message: `QUIC ${name}${by === 'peer' ? ' reported by the peer' : ''}${text === '' ? '' : `: ${text}`}`,
    reason: fallback,
    wasOpen,
  };
}

/** The reason for rejecting a peer whose datagrams cost much CPU time and carry little data. */
export function excessiveCpuUse(wasOpen: boolean): CloseReason {
  const message = 'packets from this certificate use too much CPU time; it is blocked for a minute';
  return { ...closedLocally('local', CLOSE_CODES.EXCESSIVE_LOAD, message, wasOpen), reason: 'OVERLOADED' };
}

/** The close reason of a draining connection, which the peer has closed. */
export function peerCloseReason(native: NativeConnection, wasOpen: boolean): CloseReason {
  const error = native.peerError();
  if (error !== null) return closeReasonOf(error, 'peer', wasOpen);
  return closedLocally('transport', 0, 'the connection is draining', wasOpen);
}

/** The reason why quiche considers a connection closed. */
export function nativeEndReason(native: NativeConnection, wasOpen: boolean, idleTimeoutMs: number): CloseReason {
  if (native.isTimedOut()) {
    return closedLocally('timeout', 0, `nothing received from the peer for ${idleTimeoutMs} ms`, wasOpen);
  }
  const error = native.localError();
  if (error !== null) return closeReasonOf(error, 'local', wasOpen);
  return closedLocally('transport', 0, 'the peer does not know this connection: it was restarted', wasOpen);
}

/** The TLS alerts (RFC 8446, section 6.2) that misconfiguration causes, with descriptions. */
const TLS_ALERTS: Partial<Record<number, readonly [Reason, string]>> = {
  40: [
    'CONNECT_FAILED',
    'no common TLS parameters; the peer may not accept the key type of the certificate (handshake_failure)',
  ],
  42: ['UNAUTHENTICATED', 'the certificate is not acceptable; it may be for another role (bad_certificate)'],
  43: ['UNAUTHENTICATED', 'the certificate type is not supported (unsupported_certificate)'],
  44: ['UNAUTHENTICATED', 'the certificate is revoked (certificate_revoked)'],
  45: ['UNAUTHENTICATED', 'the certificate has expired or is not valid yet (certificate_expired)'],
  46: [
    'UNAUTHENTICATED',
    'the certificate is not for this name or role, or has an unsupported critical extension (certificate_unknown)',
  ],
  48: ['UNAUTHENTICATED', 'the certificate is not signed by a known authority (unknown_ca)'],
  49: ['UNAUTHENTICATED', 'access denied (access_denied)'],
  51: ['UNAUTHENTICATED', 'the certificate’s signature does not verify (decrypt_error)'],
  116: ['UNAUTHENTICATED', 'a certificate is required (certificate_required)'],
  120: ['CONNECT_FAILED', 'the peer does not speak flotilla/1 (no_application_protocol)'],
};

const TRANSPORT_ERRORS: Partial<Record<number, string>> = {
  0: 'closed without an error',
  1: 'internal error',
  2: 'connection refused',
  3: 'flow control error',
  4: 'stream limit error',
  5: 'stream state error',
  6: 'final size error',
  7: 'frame encoding error',
  8: 'transport parameter error',
  9: 'connection id limit error',
  10: 'protocol violation',
  11: 'invalid token',
  12: 'application error before the handshake was done',
  13: 'crypto buffer exceeded',
  14: 'key update error',
  15: 'AEAD limit reached',
  16: 'no viable path',
};
