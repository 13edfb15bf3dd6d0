import { createHmac } from 'node:crypto';
import { isLoopback, LIMITS } from '../../base/index.js';
import type { TlsMaterial } from '../tls/key-material.js';
import type { NativeConfig, Quiche } from './native.js';
import type { TransportOptions } from './options.js';

export const ALPN = 'flotilla/1';

/**
 * The configurations of quiche for one endpoint. There is one for each packet size, shared by client and server
 * connections. A new certificate needs a new object; existing connections keep the configuration that they began with.
 */
export class QuicConfigs {
  private readonly quiche: Quiche;
  private readonly options: TransportOptions;
  private readonly material: TlsMaterial;
  private readonly bySize = new Map<number, NativeConfig>();
  private ticketKey: Uint8Array;

  constructor(quiche: Quiche, options: TransportOptions, material: TlsMaterial, ticketKey: Uint8Array) {
    this.quiche = quiche;
    this.options = options;
    this.material = material;
    this.ticketKey = ticketKey;
    this.for(datagramBytesFor('127.0.0.1', options.datagramBytesMax)); // fails now if BoringSSL cannot use the certificates
  }

  /** Returns the configuration for connections whose packets have at most `size` bytes. */
  for(size: number): NativeConfig {
    let config = this.bySize.get(size);
    if (config === undefined) {
      config = this.build(size);
      this.bySize.set(size, config);
    }
    return config;
  }

  setTicketKey(key: Uint8Array): void {
    this.ticketKey = key;
    const effective = this.effectiveTicketKey();
    for (const config of this.bySize.values()) config.setTicketKey(effective);
  }

  /**
   * Tickets are good only while the node trusts the same authorities. When one is withdrawn, its peers make full
   * handshakes, which tell them what is wrong, instead of being refused again and again with a session that looks good.
   */
  private effectiveTicketKey(): Uint8Array {
    return createHmac('sha384', this.ticketKey).update(this.material.authoritiesDigest).digest();
  }

  private build(datagramBytes: number): NativeConfig {
    const { quiche, options: o, material } = this;
    const config = quiche.Config.withBoringSslCtx(
      true,
      false,
      Buffer.from(material.ca),
      [Buffer.from(material.key)],
      [Buffer.from(material.cert)],
      null,
    );
    config.setApplicationProtos([ALPN]);
    config.setMaxIdleTimeout(o.idleTimeoutMs);
    config.setMaxRecvUdpPayloadSize(UDP_PAYLOAD_BYTES_MAX);
    config.setMaxSendUdpPayloadSize(datagramBytes);
    config.setInitialMaxData(o.connectionWindowBytes);
    config.setInitialMaxStreamDataBidiLocal(o.streamWindowBytes);
    config.setInitialMaxStreamDataBidiRemote(o.streamWindowBytes);
    config.setInitialMaxStreamDataUni(o.streamWindowBytes);
    config.setMaxConnectionWindow(o.connectionWindowBytes);
    config.setMaxStreamWindow(o.streamWindowBytes);
    config.setInitialMaxStreamsBidi(o.streamsMax);
    config.setInitialMaxStreamsUni(o.streamsMax);
    config.setActiveConnectionIdLimit(2);
    config.setDisableActiveMigration(true);
    config.setCcAlgorithm(CONGESTION_CONTROL[o.congestionControl]);
    config.setTicketKey(this.effectiveTicketKey());
    if (o.earlyData) config.enableEarlyData();
    return config;
  }
}

/** The largest datagram for the path to `host`. Over IPv6 loopback, the MTU of the interface (65,536) limits it. */
export function datagramBytesFor(host: string, option: 'auto' | number): number {
  if (option !== 'auto') return option;
  if (!isLoopback(host)) return LIMITS.datagramBytesWan;
  return host === '::1' ? IPV6_LOOPBACK_BYTES : LIMITS.datagramBytesLoopback;
}

const CONGESTION_CONTROL = { reno: 0, cubic: 1, bbr: 2 } as const;
const UDP_PAYLOAD_BYTES_MAX = 65_527;
/** The MTU of 65,536 less the headers of IPv6 (40) and UDP (8). */
const IPV6_LOOPBACK_BYTES = 65_488;
