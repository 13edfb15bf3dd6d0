import { createHmac } from 'node:crypto';
import { duplexPair } from 'node:stream';
import tls from 'node:tls';
import {
  type Clock,
  FlotillaError,
  type IssuerExpiry,
  type Logger,
  messageOf,
  type PeerIdentity,
  serverNameOf,
} from '../../base/index.js';
import { certificateDateMs, realDateMs } from '../../system/index.js';
import { type CloseReason, certificateRejected } from '../close-reasons.js';
import type { ConnectTarget } from '../endpoint.js';
import type { SessionStore } from '../session-store.js';
import { EndpointCredentials } from '../tls/credentials.js';
import { loadTlsMaterial, type TlsMaterial, type TlsOptions } from '../tls/key-material.js';
import { causeByOpenSsl } from '../tls/openssl-cause.js';
import { SessionCache, sessionKey } from '../tls/session-cache.js';
import { ALPN } from './wire.js';

/** The credentials of a TCP endpoint in the form that `node:tls` needs, and peer verification. */
export class TcpTls extends EndpointCredentials {
  /** Performs the handshakes of accepted connections. It listens only if the endpoint does. */
  readonly server: tls.Server;
  /** The intermediates of this node's certificate, in DER. */
  intermediates: readonly Buffer[] = [];
  private readonly sessions: SessionCache;
  private readonly wallMs: () => number;
  private context: tls.SecureContext | undefined;

  private constructor(source: TlsOptions, { clock, logger, sessions, ticketKey }: TlsParts, material: TlsMaterial) {
    super(source, clock, logger, material, ticketKey);
    this.wallMs = () => certificateDateMs(clock);
    this.sessions = new SessionCache(sessions, this.sessionOwner);
    // The listener rejects certificates itself, because Node.js would close the socket without giving a reason.
    this.server = tls.createServer({
      requestCert: true,
      rejectUnauthorized: false,
      ALPNProtocols: [ALPN],
    });
  }

  /** @throws FlotillaError `CERT_MISSING` or `CERT_INVALID` */
  static async load(source: TlsOptions, parts: TlsParts): Promise<TcpTls> {
    const material = await loadTlsMaterial(source, parts.clock);
    const loaded = new TcpTls(source, parts, material);
    await loaded.adopt(material);
    return loaded;
  }

  /** Unlike BoringSSL, OpenSSL skips an expired CA if the CA file has another certificate for its key. */
  override get issuerExpiry(): IssuerExpiry | undefined {
    const { issuerExpiry: first, lastIssuerExpiry } = this.material;
    return first !== undefined && first.notAfterMs <= this.wallMs() ? lastIssuerExpiry : first;
  }

  /** The TLS options for a connection to `target`, and the server's chain from the stored session's handshake. */
  optionsFor(target: ConnectTarget): { readonly options: tls.ConnectionOptions; readonly chain: readonly Buffer[] } {
    const [session, ...chain] = unpack(this.sessions.find(keyOf(target)));
    const servername = serverNameOf(target.role);
    const options = {
      secureContext: this.context,
      servername,
      ALPNProtocols: [ALPN],
      session,
    };
    return { options, chain };
  }

  /** Node.js does not report the server's chain after a resumed handshake, so it is stored with the session. */
  saveSession(target: ConnectTarget, session: Buffer, chain: readonly Buffer[]): void {
    this.sessions.save(keyOf(target), pack([session, ...chain]));
  }

  forgetSession(target: ConnectTarget): void {
    this.sessions.delete(keyOf(target));
  }

  /** Returns the identity in the chain of a server (with `target`) or a client, or the reason to reject it. */
  verify(chain: readonly Uint8Array[], target?: ConnectTarget): PeerIdentity | CloseReason {
    const purpose = target === undefined ? 'client' : 'server';
    const check = this.certificates.check(chain, purpose, target ?? {}, this.trust, this.wallMs());
    return check.accepted ? check.identity : certificateRejected(check.why, false);
  }

  protected async adopt(material: TlsMaterial): Promise<void> {
    const { ca, cert, key, names } = material;
    const options = {
      ca,
      cert,
      key,
      minVersion: 'TLSv1.3',
      maxVersion: 'TLSv1.3',
      sessionIdContext: ALPN,
      sessionTimeout: SESSION_S,
    } as const;
    let context: tls.SecureContext;
    try {
      context = tls.createSecureContext(options);
    } catch (cause) {
      const files = `${names.cert}, ${names.key} and ${names.ca}`;
      throw new FlotillaError('CERT_INVALID', `OpenSSL cannot use ${files}: ${messageOf(cause)}`, { cause });
    }
    await this.selfTest(material, context);
    this.context = context;
    this.server.setSecureContext(options);
    this.sealTicketsWith(this.effectiveTicketKey(material));
    const bodies = [...cert.matchAll(/-----BEGIN CERTIFICATE-----([^-]+)/g)];
    this.intermediates = bodies.slice(1).map(([, base64 = '']) => Buffer.from(base64, 'base64'));
    this.use(material);
    this.sessions.setOwner(this.sessionOwner);
  }

  /** Derives a separate key, because QUIC has the same ticket key but a different ticket format. */
  protected sealTicketsWith(key: Uint8Array): void {
    this.server.setTicketKeys(createHmac('sha384', key).update('tcp').digest());
  }

  /** Warns if the certificate works only with some peers or in one direction. @throws FlotillaError `CERT_INVALID` */
  private async selfTest(material: TlsMaterial, context: tls.SecureContext): Promise<void> {
    const { trustProblem, usage, identity, names } = material;
    const cause = trustProblem ?? usage.asServer ?? usage.asClient;
    if (cause !== undefined) return this.logger.warn({ cause }, 'peers may reject the certificate of this node');
    // A client that starts is about to do a real handshake, and may be a short-lived command.
    if (identity.role === 'client' && material === this.material) return;
    // OpenSSL uses the system clock, but the material was validated against the endpoint's clock, which may differ.
    const failure = realDateMs() <= identity.notAfterMs ? await selfHandshake(material, context) : undefined;
    if (failure === undefined) return;
    const problem = `${names.cert} fails a TLS handshake with the authorities of ${names.ca}`;
    throw new FlotillaError('CERT_INVALID', `${problem}: ${(await causeByOpenSsl(material)) ?? failure}`);
  }
}

export interface TlsParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly sessions: SessionStore;
  readonly ticketKey: Uint8Array;
}

/** Describes an `authorizationError` of a socket, such as `CERT_HAS_EXPIRED`. */
export function whyUnauthorized(error: unknown): string {
  const code = String(error);
  const isUnknown = /ISSUER_CERT|LEAF_SIGNATURE|SELF_SIGNED/.test(code);
  const cause = isUnknown ? 'is not signed by a known authority' : (CAUSES[code] ?? 'is not acceptable');
  return `the certificate ${cause} (${code})`;
}

/**
 * An in-memory handshake with the node as both client and server. It detects what only OpenSSL checks, such as name
 * constraints. Returns why it has failed, if it has.
 */
function selfHandshake(
  { ca, cert, key, identity }: TlsMaterial,
  secureContext: tls.SecureContext,
): Promise<string | undefined> {
  const [near, far] = duplexPair();
  return new Promise<string | undefined>((resolve) => {
    const fail = ({ message }: Error): void => resolve(message);
    const servername = serverNameOf(identity.role);
    // A client's certificate need not be valid for a server.
    tls
      .connect({ socket: near, secureContext, servername, rejectUnauthorized: identity.role !== 'client' })
      .on('error', fail);
    tls
      .createServer({ ca, cert, key, maxVersion: 'TLSv1.3', requestCert: true, rejectUnauthorized: false })
      .on('secureConnection', (server) => {
        server.on('error', fail);
        resolve(server.authorized ? undefined : whyUnauthorized(server.authorizationError));
      })
      .on('tlsClientError', fail)
      .emit('connection', far);
  }).finally(() => {
    near.destroy();
    far.destroy();
  });
}

/** Prefixed, because a store may also hold QUIC sessions. */
function keyOf({ role, address }: ConnectTarget): string {
  return `tcp ${sessionKey(role, address)}`;
}

/** Prefixes each part with its 4-byte length. */
function pack(parts: readonly Buffer[]): Buffer {
  return Buffer.concat(
    parts.flatMap((part) => {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(part.length);
      return [length, part];
    }),
  );
}

function unpack(stored: Uint8Array | undefined): Buffer[] {
  const parts: Buffer[] = [];
  for (let rest = Buffer.from(stored ?? []); rest.length > 0;) {
    const end = rest.length < 4 ? Number.POSITIVE_INFINITY : 4 + rest.readUInt32BE(0);
    if (end > rest.length) return [];
    parts.push(rest.subarray(4, end));
    rest = rest.subarray(end);
  }
  return parts;
}

const CAUSES: Partial<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'has expired',
  CERT_NOT_YET_VALID: 'is not valid yet',
  CERT_SIGNATURE_FAILURE: 'has a signature that does not verify',
  PATH_LENGTH_EXCEEDED: 'has a longer chain than its authority allows',
  INVALID_PURPOSE: 'is not for this purpose',
  ERR_TLS_CERT_ALTNAME_INVALID: 'is not for this role',
};
/** The ticket lifetime in seconds: 2 days, as with QUIC. */
const SESSION_S = 2 * 24 * 3_600;
