import dgram from 'node:dgram';
import dns from 'node:dns/promises';
import net from 'node:net';
import {
  FlotillaError,
  formatAddress,
  LIMITS,
  type LoopBudget,
  type SocketAddress,
  unmapIpv4,
} from '../../../base/index.js';
import { performance, setImmediate } from '../../../system/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { TransportOptions } from '../options.js';
import { COALESCED_BYTES_MAX, CoalescedDatagrams } from './coalesced-datagrams.js';
import { FRAGMENT } from './fragments.js';
import { Segmentation } from './segmentation.js';
import { handleOf, SocketOptions } from './socket-options.js';

/** The socket buffer sizes as reported by the kernel. Linux reports about twice the requested size. */
interface SocketBuffers {
  readonly receiveBytes: number;
  readonly sendBytes: number;
}

/**
 * Handles a datagram, or several for one QUIC connection, each of `segmentBytes` but the last. `isLast` is false if
 * more datagrams from the same sender follow immediately. The listener returns false for an unknown sender, and those
 * are then dropped.
 */
export type DatagramListener = (
  datagrams: Buffer,
  host: string,
  port: number,
  isLast: boolean,
  segmentBytes: number,
) => boolean;

/** A socket with the batch that its connections share. */
export interface BatchedSocket {
  readonly socket: DatagramSocket;
  readonly batch: DatagramBatch;
}

/**
 * A UDP socket. `send` is synchronous and does not allocate: it takes IP addresses, so it needs no resolver, and one
 * buffer is reused as long as the kernel accepts datagrams immediately. With UDP GSO and GRO, one call sends many
 * datagrams, and one received message contains many.
 */
export class DatagramSocket {
  readonly address: SocketAddress;
  readonly buffers: SocketBuffers;
  readonly family: 4 | 6;
  /**
   * The buffer for the next datagram. Read this field for every datagram: after `send` returns false, the old buffer is
   * still in use and has been replaced.
   */
  sendBuffer = Buffer.allocUnsafeSlow(SEND_BUFFER_BYTES);
  /** `on` if UDP GSO and GRO are in use; otherwise the reason why not. */
  readonly segmentation: 'on' | string;
  readonly coalesced: CoalescedDatagrams;
  private readonly socket: dgram.Socket;
  private readonly settings: SocketSettings;
  private readonly options: SocketOptions | undefined;
  private readonly kernel: Segmentation | undefined;
  private isClosed = false;

  private constructor(
    socket: dgram.Socket,
    settings: SocketSettings,
    options: SocketOptions | string,
    coalesced = new CoalescedDatagrams(),
  ) {
    const { address, port, family } = socket.address();
    this.socket = socket;
    this.settings = settings;
    this.coalesced = coalesced;
    this.address = { host: address, port };
    this.family = family === 'IPv6' ? 6 : 4;
    this.options = typeof options === 'string' ? undefined : options;
    this.options?.allowFragments(false, this.family);
    const segmentation = settings.segmentation ? startSegmentation(options) : 'turned off';
    this.kernel = typeof segmentation === 'string' ? undefined : segmentation;
    this.segmentation = typeof segmentation === 'string' ? segmentation : 'on';
    if (settings.socketBufferBytes > 0) requestBuffers(socket, settings.socketBufferBytes);
    this.buffers = { receiveBytes: socket.getRecvBufferSize(), sendBytes: socket.getSendBufferSize() };
  }

  /** @throws FlotillaError `ADDRESS_IN_USE` or `ADDRESS_UNREACHABLE` */
  static async bind(listen: SocketAddress, settings: SocketSettings): Promise<DatagramSocket> {
    const socket = await bindSocket(await resolveHost(listen.host, 0), listen, false);
    return new DatagramSocket(socket, settings, await SocketOptions.of(socket));
  }

  /**
   * Binds another socket to this wildcard socket's port, for one local address. It does not keep the process alive.
   * Other processes could share the port only during this call.
   *
   * @returns `undefined` on a system whose socket options cannot be set
   * @throws FlotillaError as {@link bind}
   */
  async bindAddress(host: string): Promise<DatagramSocket | undefined> {
    if (this.isClosed || this.options?.sharePort(true) !== true) return undefined;
    const socket = await bindSocket(this.mapped(host), { host, port: this.address.port }, true).finally(() => {
      if (!this.isClosed) this.options?.sharePort(false);
    });
    return new DatagramSocket(socket.unref(), this.settings, await SocketOptions.of(socket), this.coalesced);
  }

  onDatagram(budget: LoopBudget, listener: DatagramListener, onError: (error: Error) => void): void {
    const { coalesced, kernel } = this;
    const slice = new ReceiveSlice(this.socket, budget);
    this.socket.on('message', (message, { address, port }) => {
      slice.begin(message);
      let start = 0;
      let isWanted = true;
      do {
        const firstEnd = kernel === undefined ? message.length : coalesced.end(message, start);
        const end = firstEnd === message.length ? firstEnd : coalesced.runEnd(message, start, firstEnd);
        const isLast = end === message.length;
        const datagrams = start === 0 && isLast ? message : message.subarray(start, end);
        isWanted = listener(datagrams, address, port, isLast, firstEnd - start);
        start = end;
      } while (isWanted && start < message.length);
      slice.check();
    });
    this.socket.on('error', onError);
  }

  /**
   * Sends the first `size` bytes of `sendBuffer` as one datagram. With `segmentBytes`, they are sent as datagrams of
   * that size, of which only the last may be smaller; this requires `segmentation` to be on.
   *
   * @returns false if the socket's send buffer is full. The datagrams are then queued, and the caller should send
   *   nothing more until `isBlocked()` is false.
   */
  send(size: number, host: string, port: number, segmentBytes = 0): boolean {
    const { kernel } = this;
    if (this.isClosed) return true;
    if (kernel !== undefined && !this.useSegmentSize(kernel, size, host, segmentBytes)) return false;
    if (kernel === undefined || kernel.segmentBytes === 0) this.socket.send(this.sendBuffer, 0, size, port, host);
    else this.socket.send(this.sendBuffer, 0, size, port, host, kernel.watch(host));
    if (this.socket.getSendQueueSize() === 0) return true;
    this.sendBuffer = Buffer.allocUnsafeSlow(SEND_BUFFER_BYTES);
    return false;
  }

  /**
   * Sends `bytes`, which must not be modified afterwards. `sent` is called with the error, or null on success. These
   * datagrams have no path MTU discovery, so IP may fragment those above the size that every path carries.
   */
  sendBytes(bytes: Uint8Array, host: string, port: number, sent: (error: Error | null) => void): void {
    if (this.isClosed) return;
    const isLarge = bytes.length > LIMITS.initialDatagramBytesMin;
    // With GSO on, the kernel does not fragment a datagram, and rejects it on some paths.
    if (!this.isBlocked()) this.kernel?.setSegmentSize(0);
    if (isLarge) this.options?.allowFragments(true, this.family);
    this.socket.send(bytes, 0, bytes.length, port, host, sent);
    if (isLarge) this.options?.allowFragments(false, this.family);
  }

  /** Whether GSO with `segmentBytes` can be used for `host`. */
  cuts(host: string, segmentBytes: number): boolean {
    return this.kernel?.cuts(host, segmentBytes) === true;
  }

  /**
   * Sets the GSO segment size for the next message. It cannot change while queued messages depend on the current size.
   * In that case this returns false, and the datagram is lost.
   */
  private useSegmentSize(kernel: Segmentation, size: number, host: string, segmentBytes: number): boolean {
    if (segmentBytes === 0 ? kernel.fitsOneDatagram(size, host) : kernel.segmentBytes === segmentBytes) return true;
    return !this.isBlocked() && kernel.setSegmentSize(segmentBytes);
  }

  /** How many bytes are queued for the kernel. */
  get queuedBytes(): number {
    return this.socket.getSendQueueSize();
  }

  isBlocked(): boolean {
    return !this.isClosed && this.socket.getSendQueueSize() > 0;
  }

  /** Returns the IP address of `host` in the form in which this socket can send to it. */
  async resolve(host: string): Promise<string> {
    const direct = this.literal(host);
    return direct ?? this.mapped(await resolveHost(host, this.wantedFamily()));
  }

  /** Like {@link resolve} without the resolver. Returns `undefined` if `host` is a name. */
  literal(host: string): string | undefined {
    return net.isIP(host) === 0 ? undefined : this.mapped(unmapIpv4(canonical(host)));
  }

  close(): Promise<void> {
    this.isClosed = true;
    return new Promise((resolve) => this.socket.close(() => resolve()));
  }

  private wantedFamily(): 0 | 4 | 6 {
    if (this.family === 4) return 4;
    return this.onlyIpv6() ? 6 : 0;
  }

  private onlyIpv6(): boolean {
    return this.family === 6 && this.address.host !== '::' && unmapIpv4(this.address.host) === this.address.host;
  }

  private mapped(host: string): string {
    const isIpv6 = net.isIP(host) === 6;
    if (this.family === 4 ? !isIpv6 : isIpv6) return host;
    if (this.family === 6 && !this.onlyIpv6()) return `::ffff:${host}`;
    throw new FlotillaError(
      'ADDRESS_UNREACHABLE',
      `wrong address family: ${host} cannot be reached from ${formatAddress(this.address)}: one is IPv4, the other IPv6`,
    );
  }
}

type SocketSettings = Pick<TransportOptions, 'socketBufferBytes' | 'segmentation'>;

/** @param host the IP address of `listen` */
async function bindSocket(host: string, listen: SocketAddress, reuseAddr: boolean): Promise<dgram.Socket> {
  const family = net.isIP(host) === 6 ? 6 : 4;
  const socket = dgram.createSocket({
    type: family === 6 ? 'udp6' : 'udp4',
    ipv6Only: false,
    reuseAddr,
    lookup: (hostname, _options, callback) => callback(null, hostname, family),
  });
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject);
      socket.bind({ address: host, port: listen.port, exclusive: true }, resolve);
    });
  } catch (cause) {
    socket.close();
    throw bindError(listen, cause);
  }
  return socket.removeAllListeners('error');
}

/** Enables UDP GSO and GRO. Returns the reason if that is not possible. */
function startSegmentation(options: SocketOptions | string): Segmentation | string {
  if (typeof options === 'string') return options;
  const isKnown = options.setSegmentBytes(0) && options.enableGro();
  return isKnown ? new Segmentation(options) : 'the kernel does not support UDP_SEGMENT and UDP_GRO';
}

/** @param family 4, 6, or 0 for any */
async function resolveHost(host: string, family: 0 | 4 | 6): Promise<string> {
  if (net.isIP(host) !== 0) return canonical(host);
  try {
    const { address } = await dns.lookup(host, { family, verbatim: false });
    return address;
  } catch (cause) {
    throw new FlotillaError('ADDRESS_UNREACHABLE', `name not found: host ${JSON.stringify(host)} does not resolve`, {
      cause,
    });
  }
}

/** Returns the address in the form in which the kernel reports it. */
function canonical(host: string): string {
  if (net.isIP(host) !== 6) return host;
  const [literal = host, zone] = host.split('%');
  const { address } = new net.SocketAddress({ address: literal, family: 'ipv6' });
  return zone === undefined ? address : `${address}%${zone}`;
}

function bindError(listen: SocketAddress, cause: unknown): FlotillaError {
  const code = (cause as NodeJS.ErrnoException).code ?? String(cause);
  const at = formatAddress(listen);
  if (code === 'EADDRINUSE') {
    return new FlotillaError(
      'ADDRESS_IN_USE',
      `UDP ${at} is in use: choose another port or stop the process that uses it`,
      { cause },
    );
  }
  const detail = code === 'EACCES' ? 'permission denied; ports below 1024 need privileges' : code;
  return new FlotillaError('ADDRESS_UNREACHABLE', `cannot bind UDP ${at}: ${detail}`, { cause });
}

function requestBuffers(socket: dgram.Socket, bytes: number): void {
  try {
    socket.setRecvBufferSize(bytes);
    socket.setSendBufferSize(bytes);
  } catch {
    // Some systems fail instead of granting less. `buffers` reports the size that remains.
  }
}

const SEND_BUFFER_BYTES = 65_536;

/**
 * Batches datagrams for one address into a single GSO send, where available. They are written consecutively into the
 * socket's `sendBuffer`. A datagram smaller than the others ends the batch.
 *
 * All connections of a socket share one batch, and each calls `flush` when it is done. Another connection may send
 * before that, from within the first one's `onDrained` callback.
 */
export class DatagramBatch {
  private readonly socket: Pick<DatagramSocket, 'send' | 'sendBuffer' | 'cuts'>;
  private readonly counters: EndpointCounters;
  private bytes = 0;
  private segmentBytes = 0;
  /** One view of the send buffer for each datagram of a batch. */
  private slots: Buffer[] = [];
  /** A view of all of them. */
  private whole: Buffer = Buffer.alloc(0);
  private slotsIn: Buffer | undefined;
  private slotBytes = 0;
  private host = '';
  private port = 0;

  constructor(socket: DatagramBatch['socket'], counters: EndpointCounters) {
    this.socket = socket;
    this.counters = counters;
  }

  /**
   * Returns the buffer for the next datagram to `host` and `port`.
   *
   * @param segmentBytes the maximum datagram size for that address; 0 to send each datagram individually
   */
  next(host: string, port: number, segmentBytes: number): Buffer {
    const { socket } = this;
    const isCut = segmentBytes > 0 && segmentBytes <= COALESCED_BYTES_MAX && socket.cuts(host, segmentBytes);
    const wanted = isCut ? segmentBytes : 0;
    if (this.bytes > 0 && (this.port !== port || this.host !== host || this.segmentBytes !== wanted)) this.flush();
    this.host = host;
    this.port = port;
    this.segmentBytes = wanted;
    if (!isCut) return socket.sendBuffer;
    if (this.slotsIn !== socket.sendBuffer || this.slotBytes !== segmentBytes) this.divide(segmentBytes);
    return this.slots[this.bytes / segmentBytes] as Buffer;
  }

  /**
   * Returns the buffer for up to `countMax` datagrams, starting with the one that `next` returned; `undefined` if they
   * are sent individually.
   */
  rest(countMax: number): Buffer | undefined {
    const { bytes, segmentBytes, whole } = this;
    if (segmentBytes === 0) return undefined;
    const end = bytes + countMax * segmentBytes;
    return bytes === 0 && end >= whole.length ? whole : whole.subarray(bytes, end);
  }

  /** Adds the datagrams that were written to the buffer. Returns false if the socket's send buffer is full. */
  add(size: number): boolean {
    this.bytes += size;
    const { segmentBytes, slots } = this;
    if (segmentBytes > 0 && size % segmentBytes === 0 && this.bytes < segmentBytes * slots.length) return true;
    return this.flush();
  }

  /** Sends the batch. Returns false if the socket's send buffer is full. */
  flush(): boolean {
    const { bytes, segmentBytes, host, port } = this;
    if (bytes === 0) return true;
    this.bytes = 0;
    if (segmentBytes === 0 || bytes <= segmentBytes) return this.socket.send(bytes, host, port);
    this.counters.datagramsCut += Math.ceil(bytes / segmentBytes);
    return this.socket.send(bytes, host, port, segmentBytes);
  }

  private divide(segmentBytes: number): void {
    const { sendBuffer } = this.socket;
    const count = Math.min(SEGMENTS_MAX, Math.floor(BATCH_BYTES_MAX / segmentBytes));
    this.slots = Array.from({ length: count }, (_, i) => sendBuffer.subarray(i * segmentBytes, (i + 1) * segmentBytes));
    this.whole = sendBuffer.subarray(0, count * segmentBytes);
    this.slotsIn = sendBuffer;
    this.slotBytes = segmentBytes;
  }
}

/** Linux splits a message into at most 64 datagrams (UDP_MAX_SEGMENTS); newer versions allow 128. */
const SEGMENTS_MAX = 64;
/** The maximum UDP payload over IPv4. */
const BATCH_BYTES_MAX = 65_507;

/**
 * Limits how long a socket receives per event-loop iteration. Node.js reads up to 32 messages in a row, each with up to
 * 48 datagrams. During a transfer that takes 10 ms or more, and delays small calls on other sockets. After the slice,
 * the rest stays in the socket buffer until the next iteration.
 */
class ReceiveSlice {
  private readonly socket: dgram.Socket;
  private readonly slice: TransferSlice;
  private isOpen = false;
  private isStopped = false;

  constructor(socket: dgram.Socket, budget: LoopBudget) {
    this.socket = socket;
    this.slice = new TransferSlice(budget);
  }

  /** Call it before handling a message. Small messages do not start a slice, because even 32 of them are fast. */
  begin(message: Buffer): void {
    if (this.isOpen || message.length < LARGE_BYTES) return;
    this.isOpen = true;
    this.slice.begin(performance.now(), message[0] === FRAGMENT);
    setImmediate(this.endIteration);
  }

  /** Call it after handling a message. */
  check(): void {
    if (!this.isOpen || this.isStopped || !this.slice.isOver(performance.now())) return;
    this.isStopped = handleOf(this.socket).recvStop?.() === 0;
  }

  private readonly endIteration = (): void => {
    this.isOpen = false;
    if (!this.isStopped) return;
    this.isStopped = false;
    handleOf(this.socket).recvStart?.();
  };
}

/**
 * How long a socket may receive, or a connection may send, in one event-loop iteration. A small call waits for such a
 * slice several times on its way. Ordinary packets get the budget's full slice. Long packets need only 10 % of that for
 * a whole GSO or GRO message, so their slice is short, and grows with the time that other work takes: a busy node slows
 * a transfer down, but does not starve it.
 */
export class TransferSlice {
  private readonly budget: LoopBudget;
  private endMs = 0;
  /** When the clock was last read for the slice, which approximates its end. */
  private checkedMs = 0;

  constructor(budget: LoopBudget) {
    this.budget = budget;
  }

  begin(nowMs: number, hasLongPackets: boolean): void {
    const sliceMs = this.budget.sliceMs('transfer');
    const shareMs = Math.max(SLICE_MS_MIN, (nowMs - this.checkedMs) * SHARE);
    this.endMs = nowMs + (hasLongPackets ? Math.min(shareMs, sliceMs) : sliceMs);
    this.checkedMs = nowMs;
  }

  isOver(nowMs: number): boolean {
    this.checkedMs = nowMs;
    return nowMs >= this.endMs;
  }
}

const LARGE_BYTES = 4_096;

const SHARE = 0.25;
const SLICE_MS_MIN = 0.05;
