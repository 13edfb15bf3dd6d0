import { type Clock, isError, type Logger, type SocketAddress, unmapIpv4 } from '../../../base/index.js';
import { type DatagramChannel, type DatagramOptions, type DatagramReceiver, isQuicByte } from '../../endpoint.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { DatagramSource } from './acceptor.js';
import type { DatagramSocket } from './datagram-socket.js';

/** Sends and receives the datagrams of another protocol on the socket of a QUIC endpoint. */
export class ForeignDatagrams implements DatagramChannel {
  private readonly socket: Pick<DatagramSocket, 'literal' | 'resolve' | 'sendBytes' | 'queuedBytes'>;
  private readonly counters: EndpointCounters;
  private readonly logger: Logger;
  private readonly clock: Clock;
  private readonly names = new Map<string, ResolvedName>();
  private receiver: DatagramReceiver | undefined;
  private bytesMax = 0;
  private isClosed = false;
  /** The datagram that the receiver is handling. A response is sent from the socket that received it. */
  private arrival: DatagramSource | undefined;

  constructor(socket: ForeignDatagrams['socket'], counters: EndpointCounters, logger: Logger, clock: Clock) {
    this.socket = socket;
    this.counters = counters;
    this.logger = logger;
    this.clock = clock;
  }

  open(receiver: DatagramReceiver, { bytesMax }: DatagramOptions): DatagramChannel {
    this.receiver = receiver;
    this.bytesMax = bytesMax;
    return this;
  }

  close(): void {
    this.isClosed = true;
    this.receiver = undefined;
  }

  receive(bytes: Uint8Array, from: DatagramSource): void {
    if (this.receiver === undefined || bytes.length > this.bytesMax) {
      this.counters.foreignDropped += 1;
      return;
    }
    this.counters.foreignReceived += 1;
    this.arrival = from;
    try {
      this.receiver(bytes, { host: unmapIpv4(from.host), port: from.port });
    } catch (error) {
      this.logger.error({ error: isError(error) ? error.stack : String(error) }, 'a datagram handler threw');
    }
    this.arrival = undefined;
  }

  send(bytes: Uint8Array, to: SocketAddress): void {
    const isValid = bytes.length > 0 && bytes.length <= this.bytesMax && !isQuicByte(bytes[0] as number);
    if (!isValid || this.isClosed) {
      this.counters.foreignDropped += 1;
      return;
    }
    try {
      const host = this.socket.literal(to.host);
      if (host === undefined) this.sendByName(bytes, to);
      else this.transmit(bytes, host, to.port);
    } catch {
      this.counters.foreignDropped += 1; // the address has the wrong family, or the port is not valid
    }
  }

  private transmit(bytes: Uint8Array, host: string, port: number): void {
    const { arrival } = this;
    const socket = arrival?.host === host && arrival.port === port ? arrival.socket : this.socket;
    if (socket.queuedBytes > QUEUED_BYTES_MAX) {
      this.counters.foreignDropped += 1;
      return;
    }
    socket.sendBytes(bytes, host, port, this.sent);
    this.counters.foreignSent += 1;
    this.counters.datagramsSent += 1;
    this.counters.bytesSent += bytes.length;
  }

  private readonly sent = (error: Error | null): void => {
    if (error !== null) this.counters.foreignDropped += 1;
  };

  private sendByName(bytes: Uint8Array, to: SocketAddress): void {
    const known = this.names.get(to.host);
    const nowMs = this.clock.nowMs();
    if (known?.host === undefined) this.counters.foreignDropped += 1;
    else this.transmit(bytes, known.host, to.port);
    if (known !== undefined && (known.isResolving || nowMs - known.atMs < NAME_AGE_MS_MAX)) return;
    // A full table is cleared, so that an attacker cannot fill it permanently.
    if (this.names.size >= NAMES_MAX) this.names.clear();
    const name = { host: known?.host, atMs: nowMs, isResolving: true };
    this.names.set(to.host, name);
    void this.resolve(name, to, known?.host === undefined ? bytes : undefined);
  }

  /** @param first a datagram to send once the name is resolved */
  private async resolve(
    name: ResolvedName,
    { host, port }: SocketAddress,
    first: Uint8Array | undefined,
  ): Promise<void> {
    try {
      name.host = await this.socket.resolve(host);
      if (first === undefined || this.isClosed) return;
      this.counters.foreignDropped -= 1;
      this.transmit(first, name.host, port);
    } catch {
      // The last known address is used until the name resolves again.
    } finally {
      name.isResolving = false;
    }
  }
}

/** The address of a host name. A node that moves keeps its name, so the name is resolved periodically. */
interface ResolvedName {
  /** `undefined` until the name has been resolved once. */
  host: string | undefined;
  readonly atMs: number;
  isResolving: boolean;
}

const NAMES_MAX = 1_024;
/** Names are resolved again after this time, while datagrams still go to the old address. */
const NAME_AGE_MS_MAX = 5_000;
/** The kernel sends this much in a few event-loop iterations. Gossip queued for longer would be stale. */
const QUEUED_BYTES_MAX = 1024 * 1024;
