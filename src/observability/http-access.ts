import { createHash, timingSafeEqual, X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { PeerCertificate } from 'node:tls';
import type { SocketAddress } from '../base/index.js';
import { allFingerprints, readFingerprints } from '../certs/index.js';
import { isOwnHost, loadWithRealTimers, PacedSocket } from '../system/index.js';

const { TLSSocket } = loadWithRealTimers<typeof import('node:tls')>('node:tls');

/** Who may read the HTTP endpoint. */
export interface HttpAccess {
  /** The host that the endpoint listens on. */
  readonly host: string;
  /** With a token, every path but `/livez`, `/readyz` and `/healthz` needs it: `Authorization: Bearer TOKEN`. */
  readonly token?: string | undefined;
  /** Whether a client certificate was revoked. It is asked for each SHA-256 fingerprint of the certificate and its key. */
  readonly isDenied?: ((fingerprint: string) => boolean) | undefined;
}

/**
 * Why a request is rejected: status 401, 403 or 421, and a message. `undefined` when it is allowed.
 *
 * @param isPublic whether the path needs no token
 */
export function httpRejection(
  { host, token, isDenied }: HttpAccess,
  request: IncomingMessage,
  path: string,
  isPublic = PROBES.includes(path),
): { readonly status: number; readonly why: string } | undefined {
  const certificate = certificateOf(request);
  if (certificate !== undefined) {
    const fingerprints = allFingerprints(readFingerprints(new X509Certificate(certificate.raw)));
    return fingerprints.some((fingerprint) => isDenied?.(fingerprint) === true)
      ? { status: 403, why: 'the certificate is on the deny list' }
      : undefined;
  }
  if (token !== undefined) {
    const isAuthorized = isPublic || sameText(request.headers.authorization ?? '', `Bearer ${token}`);
    return isAuthorized
      ? undefined
      : { status: 401, why: 'this path requires the header "Authorization: Bearer TOKEN"' };
  }
  return isOwnHost(request.headers.host, host)
    ? undefined
    : { status: 421, why: 'the Host header names another server; use the IP address' };
}

/** The client certificate. The TLS handshake has already verified its issuer. */
export function certificateOf(request: IncomingMessage): PeerCertificate | undefined {
  const socket = socketOf(request);
  return socket instanceof TLSSocket ? socket.getPeerCertificate() : undefined;
}

/** Where a request comes from. */
export function remoteOf(request: IncomingMessage): SocketAddress {
  const { remoteAddress = '', remotePort = 0 } = socketOf(request);
  return { host: remoteAddress, port: remotePort };
}

export function socketOf({ socket }: IncomingMessage): Socket {
  const given: unknown = socket;
  return given instanceof PacedSocket ? given.source : socket;
}

const PROBES = ['/livez', '/readyz', '/healthz'];

/** Compares in constant time. */
export function sameText(a: string, b: string): boolean {
  const [x, y] = [a, b].map((text) => createHash('sha256').update(text).digest()) as [Buffer, Buffer];
  return timingSafeEqual(x, y);
}
