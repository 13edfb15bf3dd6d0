import { createHash, createHmac } from 'node:crypto';
import {
  type Clock,
  FlotillaError,
  type IssuerExpiry,
  type Logger,
  messageOf,
  OPTION,
  OptionReader,
  type PeerIdentity,
  type Random,
} from '../../base/index.js';
import { expiredIssuerProblem } from '../../certs/index.js';
import { certificateDateMs } from '../../system/index.js';
import type { CloseReason } from '../close-reasons.js';
import { FileChanges } from './file-changes.js';
import { loadDenyList, loadTlsMaterial, sameCredentials, type TlsMaterial, type TlsOptions } from './key-material.js';
import { PeerCertificates, type PeerTrust } from './peer-certificate.js';

/**
 * The key material, deny lists and ticket key of an endpoint. All can be renewed without a restart. Each transport
 * subclasses this to configure its TLS library.
 */
export abstract class EndpointCredentials {
  /** The interval in milliseconds at which `reload` should be called; 0 means never. */
  readonly reloadIntervalMs: number;
  readonly certificates = new PeerCertificates();
  protected readonly logger: Logger;
  protected material: TlsMaterial;
  private readonly source: TlsOptions;
  private readonly changes: FileChanges;
  private readonly clock: Clock;
  /** The certificates that the cluster denies. */
  private deniedByCluster: readonly string[] = [];
  private currentTrust: PeerTrust;
  private ticketKey: Uint8Array;
  /** The value of {@link chain} when the ticket key last changed. */
  private chainAtRotation: string;
  /** The latest chain that has changed only in its intermediates. A session has the old ones, but the same fingerprint. */
  private renewedIntermediates = '';
  private lastFailure: string | undefined;

  protected constructor(
    source: TlsOptions,
    clock: Clock,
    logger: Logger,
    material: TlsMaterial,
    ticketKey: Uint8Array,
  ) {
    this.source = source;
    const files = 'caFile' in source ? [source.caFile, source.certFile, source.keyFile, source.denyFile] : [];
    this.changes = new FileChanges(files.filter((file) => file !== undefined));
    this.reloadIntervalMs =
      'caFile' in source ? OPTIONS.argument('reloadIntervalMs', source.reloadIntervalMs ?? RELOAD_INTERVAL_MS) : 0;
    this.clock = clock;
    this.logger = logger;
    this.material = material;
    this.chainAtRotation = material.cert;
    this.currentTrust = material;
    this.ticketKey = ticketKey;
  }

  get identity(): PeerIdentity {
    return this.material.identity;
  }

  get issuerExpiry(): IssuerExpiry | undefined {
    return this.material.issuerExpiry;
  }

  /** This node's certificate and its intermediates, as PEM. */
  get chain(): string {
    return this.material.cert;
  }

  /** A digest of what a client's session depends on: this node's certificate and its trusted CAs. */
  get sessionOwner(): string {
    const { identity, authoritiesDigest } = this.material;
    return createHash('sha256')
      .update(identity.fingerprint)
      .update(authoritiesDigest)
      .update(this.renewedIntermediates)
      .digest('hex');
  }

  /** What peer certificates are verified against. Each change creates a new object. */
  get trust(): PeerTrust {
    return this.currentTrust;
  }

  /**
   * Adds to the failure of an outbound handshake which certificate has expired, because TLS libraries do not report that.
   *
   * @param serverChain returns the certificates that the server has presented, in DER
   * @internal
   */
  explainExpiry(reason: CloseReason, serverChain: () => readonly Uint8Array[]): CloseReason {
    if (!/\((certificate_expired|CERT_HAS_EXPIRED)\)$/.test(reason.message)) return reason;
    return { ...reason, message: `${reason.message}; ${this.causeOfExpiry(serverChain())}` };
  }

  private causeOfExpiry(serverChain: readonly Uint8Array[]): string {
    const wallMs = certificateDateMs(this.clock);
    const ownIssuer = expiredIssuerProblem(this.issuerExpiry, wallMs);
    if (ownIssuer !== undefined) return `in the chain of this node, ${ownIssuer}`;
    const { notAfterMs } = this.identity;
    if (wallMs >= notAfterMs) return `the certificate of this node expired at ${new Date(notAfterMs).toISOString()}`;
    const server = this.certificates.check(serverChain, 'server', {}, this.trust, wallMs);
    return server.accepted || serverChain.length === 0 ? 'check the CA files and the clocks of both nodes' : server.why;
  }

  /** Replaces the list of certificates that are denied in addition to those in the files. */
  denyAlso(fingerprints: readonly string[]): void {
    this.deniedByCluster = fingerprints;
    this.use(this.material);
  }

  /** @throws RangeError unless the key has 48 bytes */
  setTicketKey(key: Uint8Array): void {
    if (key.length !== TICKET_KEY_BYTES) throw new RangeError(`a ticket key has 48 bytes, not ${key.length}`);
    if (Buffer.compare(key, this.ticketKey) !== 0) this.chainAtRotation = this.chain;
    this.ticketKey = Uint8Array.from(key);
    this.sealTicketsWith(this.effectiveTicketKey(this.material));
  }

  /** Whether {@link reload} may have an effect. Unusable files may become usable unchanged, as time passes. @internal */
  async needsReload(): Promise<boolean> {
    return (await this.changes.check()) || this.lastFailure !== undefined;
  }

  /**
   * Reloads the files. If they are unusable, the old ones stay in use and the error is logged once. A changed deny list
   * still applies.
   *
   * @returns whether anything changed
   */
  async reload(): Promise<boolean> {
    const before = this.material;
    try {
      const denied = await loadDenyList(this.source);
      if (!sameSet(denied, this.material.denied)) this.use({ ...this.material, denied });
      const material = await loadTlsMaterial(this.source, this.clock, this.material);
      if (!sameCredentials(material, this.material)) await this.adopt(material);
      this.lastFailure = undefined;
      if (this.material !== before)
        this.logger.info({ fingerprint: material.identity.fingerprint }, 'certificate files reloaded');
    } catch (error) {
      const message = messageOf(error);
      if (message !== this.lastFailure) {
        this.logger.error({ error: message }, 'the changed certificate files are unusable; the old ones remain in use');
      }
      this.lastFailure = message;
    }
    return this.material !== before;
  }

  /**
   * Tests the material, prepares it for new connections, and calls {@link use}. @throws FlotillaError `CERT_INVALID`
   */
  protected abstract adopt(material: TlsMaterial): Promise<void>;

  /** Passes a new effective ticket key to the TLS library. */
  protected abstract sealTicketsWith(key: Uint8Array): void;

  protected use(material: TlsMaterial): void {
    const { authorities, denied, identity, cert } = material;
    if (cert !== this.chain && identity.fingerprint === this.identity.fingerprint) this.renewedIntermediates = cert;
    this.material = material;
    this.currentTrust = { authorities, denied: new Set([...denied, ...this.deniedByCluster]) };
  }

  /**
   * Binds tickets to the set of trusted CAs. When a CA is removed, its peers fall back to full handshakes, which report
   * the cause, instead of being rejected repeatedly with a session that appears valid.
   *
   * A renewal changes the key too, because a client that resumes a session keeps the server's old certificate and its expiry. The
   * next rotation ends those sessions anyway, so from then on the key is again the one that a restarted node derives.
   */
  protected effectiveTicketKey({ authoritiesDigest, cert }: TlsMaterial): Uint8Array {
    const renewal = cert === this.chainAtRotation ? '' : cert;
    return createHmac('sha384', this.ticketKey).update(authoritiesDigest).update(renewal).digest();
  }
}

/** An endpoint's initial ticket key: the given one, or a random one. @throws FlotillaError `OPTION_INVALID` */
export function firstTicketKey(given: Uint8Array | undefined, random: Random): Uint8Array {
  const key = given ?? random.bytes(TICKET_KEY_BYTES);
  if (key.length === TICKET_KEY_BYTES) return key;
  throw new FlotillaError('OPTION_INVALID', `ticketKey has ${key.length} bytes: it must have ${TICKET_KEY_BYTES}`);
}

function sameSet(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && a.isSubsetOf(b);
}

const TICKET_KEY_BYTES = 48;
const RELOAD_INTERVAL_MS = 5_000;
const OPTIONS = new OptionReader('OPTION_INVALID', { reloadIntervalMs: OPTION.duration });
