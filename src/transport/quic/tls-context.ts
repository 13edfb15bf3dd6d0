import { type Clock, FlotillaError, isLoopback, LIMITS, type Logger, messageOf } from '../../base/index.js';
import { EndpointCredentials } from '../tls/credentials.js';
import { loadTlsMaterial, type TlsMaterial, type TlsOptions } from '../tls/key-material.js';
import type { CongestionControl, Engine, NativeConfig } from './native.js';
import type { TransportOptions } from './options.js';
import { verifyByHandshake } from './self-handshake.js';

/** The credentials of an endpoint, and the engine configurations built from them. */
export class TlsContext extends EndpointCredentials {
  private readonly engine: Engine;
  private readonly options: TransportOptions;
  /** One per packet size and algorithm, for clients and servers alike. A connection keeps the one it started with. */
  private configs = new Map<string, NativeConfig>();

  private constructor(
    engine: Engine,
    options: TransportOptions,
    source: TlsOptions,
    clock: Clock,
    logger: Logger,
    material: TlsMaterial,
    ticketKey: Uint8Array,
  ) {
    super(source, clock, logger, material, ticketKey);
    this.engine = engine;
    this.options = options;
  }

  /** @throws FlotillaError `CERT_MISSING` or `CERT_INVALID` */
  static async load(
    engine: Engine,
    options: TransportOptions,
    source: TlsOptions,
    clock: Clock,
    logger: Logger,
    ticketKey: Uint8Array,
  ): Promise<TlsContext> {
    const material = await loadTlsMaterial(source, clock);
    const context = new TlsContext(engine, options, source, clock, logger, material, ticketKey);
    await context.adopt(material);
    return context;
  }

  /** The private key as PEM. It is stable across restarts. */
  get privateKey(): string {
    return this.material.key;
  }

  /** Returns the configuration for new connections whose packets have at most `packetBytes`. */
  configFor(packetBytes: number, algorithm: CongestionControl): NativeConfig {
    const key = configKey(packetBytes, algorithm);
    return this.configs.getOrInsertComputed(key, () => this.build(this.material, packetBytes, algorithm));
  }

  protected sealTicketsWith(key: Uint8Array): void {
    for (const config of this.configs.values()) config.setTicketKey(key);
  }

  /** Tests the material with a handshake, then uses it for new connections. @throws FlotillaError `CERT_INVALID` */
  protected async adopt(material: TlsMaterial): Promise<void> {
    const { chainBytes, names } = material;
    const mayDial = material.usage.asClient === undefined;
    if (mayDial && chainBytes > LIMITS.quicChainBytesMax) throw new ChainTooLarge(names.cert, chainBytes);
    const packetBytes = datagramBytesFor('127.0.0.1', this.options.datagramBytesMax);
    const config = this.build(material, packetBytes, 'cubic');
    await this.selfTest(material, config, packetBytes);
    // The ticket key may have changed in the meantime.
    config.setTicketKey(this.effectiveTicketKey(material));
    this.configs = new Map([[configKey(packetBytes, 'cubic'), config]]);
    this.use(material);
  }

  /** Warns if the certificate works only with some peers or in one direction. @throws FlotillaError `CERT_INVALID` */
  private async selfTest(material: TlsMaterial, config: NativeConfig, packetBytes: number): Promise<void> {
    const cause = material.trustProblem ?? material.usage.asServer ?? material.usage.asClient;
    if (cause !== undefined) return this.logger.warn({ cause }, 'peers may reject the certificate of this node');
    if (material.identity.role !== 'client') return await verifyByHandshake(material, config, config);
    // A client that starts is about to do a real handshake, and may be a short-lived command.
    if (material === this.material) return;
    // A client's certificate need not be valid for a server.
    await verifyByHandshake(material, this.build(material, packetBytes, 'cubic', false), config);
  }

  private build(
    material: TlsMaterial,
    packetBytes: number,
    algorithm: CongestionControl,
    verifiesPeer = true,
  ): NativeConfig {
    const { ca, cert, key, names } = material;
    const { options } = this;
    try {
      const config = this.engine.configure({
        ca,
        cert,
        key,
        verifiesPeer,
        signatureAlgorithms: SIGNATURE_ALGORITHMS,
        alpn: ALPN,
        earlyData: options.earlyData,
        congestionControl: algorithm,
        idleTimeoutMs: options.idleTimeoutMs,
        packetBytes,
        connectionWindowBytes: options.connectionWindowBytes,
        streamWindowBytes: options.streamWindowBytes,
        streamsMax: options.streamsMax,
        datagramQueueLength: DATAGRAM_QUEUE_LENGTH,
      });
      config.setTicketKey(this.effectiveTicketKey(material));
      return config;
    } catch (cause) {
      const files = `${names.cert}, ${names.key} and ${names.ca}`;
      throw new FlotillaError('CERT_INVALID', `BoringSSL cannot use ${files}: ${messageOf(cause)}`, { cause });
    }
  }
}

/** The certificate works only over TCP. */
export class ChainTooLarge extends FlotillaError {
  constructor(name: string, sizeBytes: number) {
    const problem = `${name} has ${sizeBytes} bytes with its intermediates, but QUIC allows ${LIMITS.quicChainBytesMax}`;
    super('CERT_INVALID', `${problem}; only a node that starts with it and may use TCP can connect`);
  }
}

/** The maximum datagram size for the path to `host`. Over IPv6 loopback, the interface MTU (65,536) limits it. */
export function datagramBytesFor(host: string, option: 'auto' | number): number {
  if (option !== 'auto') return option;
  if (!isLoopback(host)) return LIMITS.datagramBytesWan;
  return host === '::1' ? IPV6_LOOPBACK_BYTES : LIMITS.datagramBytesLoopback;
}

function configKey(packetBytes: number, algorithm: CongestionControl): string {
  return `${algorithm}/${packetBytes}`;
}

const ALPN = 'flotilla/1';
/** The TLS 1.3 algorithms that BoringSSL supports. By default it accepts neither Ed25519 nor P-521. */
const SIGNATURE_ALGORITHMS = [
  'ecdsa_secp256r1_sha256',
  'ecdsa_secp384r1_sha384',
  'ecdsa_secp521r1_sha512',
  'ed25519',
  'rsa_pss_rsae_sha256',
  'rsa_pss_rsae_sha384',
  'rsa_pss_rsae_sha512',
].join(':');
const DATAGRAM_QUEUE_LENGTH = 64;
/** The MTU of 65,536 minus the IPv6 (40) and UDP (8) headers. */
const IPV6_LOOPBACK_BYTES = 65_488;
