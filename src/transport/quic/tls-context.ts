import { createHash } from 'node:crypto';
import { type Clock, FlotillaError, type Logger, messageOf, type PeerIdentity } from '../../base/index.js';
import { loadTlsMaterial, sameMaterial, type TlsMaterial, type TlsOptions } from '../tls/key-material.js';
import type { PeerTrust } from '../tls/peer-certificate.js';
import type { NativeConfig, Quiche } from './native.js';
import type { TransportOptions } from './options.js';
import { QuicConfigs } from './quic-configs.js';

/**
 * The key material of an endpoint and the configurations of quiche that are made of it. Both are renewed without a
 * restart.
 */
export class TlsContext {
  private readonly quiche: Quiche;
  private readonly options: TransportOptions;
  private readonly source: TlsOptions;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private material: TlsMaterial;
  /** The certificates that the cluster denies. */
  private deniedByCluster: readonly string[] = [];
  private present: PeerTrust;
  private configs: QuicConfigs;
  private ticketKey: Uint8Array;
  private lastFailure: string | undefined;

  private constructor(
    quiche: Quiche,
    options: TransportOptions,
    source: TlsOptions,
    clock: Clock,
    logger: Logger,
    material: TlsMaterial,
    ticketKey: Uint8Array,
  ) {
    this.quiche = quiche;
    this.options = options;
    this.source = source;
    this.clock = clock;
    this.logger = logger;
    this.material = material;
    this.present = material;
    this.ticketKey = ticketKey;
    this.configs = this.build(material);
  }

  /** @throws FlotillaError `CERT_MISSING` or `CERT_INVALID` */
  static async load(
    quiche: Quiche,
    options: TransportOptions,
    source: TlsOptions,
    clock: Clock,
    logger: Logger,
    ticketKey: Uint8Array,
  ): Promise<TlsContext> {
    const material = await loadTlsMaterial(source, clock);
    return new TlsContext(quiche, options, source, clock, logger, material, ticketKey);
  }

  get identity(): PeerIdentity {
    return this.material.identity;
  }

  /** A digest of what a client's session depends on: this node's certificate and the authorities that it trusts. */
  get sessionOwner(): string {
    const { identity, authoritiesDigest } = this.material;
    return createHash('sha256').update(identity.fingerprint).update(authoritiesDigest).digest('hex');
  }

  /** The private key as PEM. It stays the same when the node is restarted. */
  get privateKey(): string {
    return this.material.key;
  }

  /** What the certificates of peers are checked against. It is another object after each change. */
  get trust(): PeerTrust {
    return this.present;
  }

  /** Replaces the list of certificates that are denied in addition to those in the files. */
  denyAlso(fingerprints: readonly string[]): void {
    this.deniedByCluster = fingerprints;
    this.updateTrust();
  }

  /** The interval in milliseconds at which `reload` should be called; 0 means never. */
  get reloadIntervalMs(): number {
    return 'caFile' in this.source ? (this.source.reloadIntervalMs ?? RELOAD_INTERVAL_MS) : 0;
  }

  /** Returns the configuration for new connections whose packets have at most `packetBytes`. */
  configFor(packetBytes: number): NativeConfig {
    return this.configs.for(packetBytes);
  }

  setTicketKey(key: Uint8Array): void {
    this.ticketKey = key;
    this.configs.setTicketKey(key);
  }

  /**
   * Reads the files again. If they cannot be used, the old ones stay in use, and the error is logged once.
   *
   * @returns whether anything has changed
   */
  async reload(): Promise<boolean> {
    try {
      const material = await loadTlsMaterial(this.source, this.clock);
      this.lastFailure = undefined;
      if (sameMaterial(material, this.material)) return false;
      this.configs = this.build(material);
      this.material = material;
      this.updateTrust();
      this.logger.info({ fingerprint: material.identity.fingerprint }, 'certificate files reloaded');
      return true;
    } catch (error) {
      const message = messageOf(error);
      if (message !== this.lastFailure) {
        this.logger.error({ error: message }, 'changed certificate files cannot be used; the old ones stay');
      }
      this.lastFailure = message;
      return false;
    }
  }

  private updateTrust(): void {
    const { authorities, denied } = this.material;
    this.present = { authorities, denied: new Set([...denied, ...this.deniedByCluster]) };
  }

  private build(material: TlsMaterial): QuicConfigs {
    try {
      return new QuicConfigs(this.quiche, this.options, material, this.ticketKey);
    } catch (cause) {
      const detail = messageOf(cause);
      throw new FlotillaError('CERT_INVALID', `BoringSSL cannot use the certificates: ${detail}`, { cause });
    }
  }
}

const RELOAD_INTERVAL_MS = 5_000;
