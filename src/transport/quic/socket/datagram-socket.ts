import dgram from 'node:dgram';
import dns from 'node:dns/promises';
import net from 'node:net';
import { MessageChannel, type MessagePort } from 'node:worker_threads';
import {
  FlotillaError,
  formatAddress,
  LIMITS,
  type LoopBudget,
  type SocketAddress,
  unmapped,
} from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { TransportOptions } from '../options.js';
import { FRAGMENT } from './fragments.js';
import { JOINED_BYTES_MAX, JoinedDatagrams } from './joined-datagrams.js';
import { Segmentation } from './segmentation.js';
import { handleOf, SocketOptions } from './socket-options.js';

/** The sizes that the kernel reports for the socket's buffers. Linux reports about twice what was asked for. */
export interface SocketBuffers {
  readonly receiveBytes: number;
  readonly sendBytes: number;
}

/**
 * Handles a datagram, or several for one QUIC connection, each of `segmentBytes` but the last.
 * `isLast` is false if more datagrams of the same sender follow at once. They are dropped if the listener
 * returns false, because the sender is unknown.
 */
export type DatagramListener = (
  datagrams: Buffer,
  host: string,
  port: number,
  isLast: boolean,
  segmentBytes: number,
) => boolean;

/** A socket with the batch that its connections share. */
export interface Outlet {
  readonly socket: DatagramSocket;
  readonly batch: DatagramBatch;
}

/**
 * A UDP socket. `send` is synchronous and allocates nothing: its hosts are IP addresses, so it needs no resolver, and
 * one buffer serves for all datagrams as long as the kernel accepts them at once. With UDP GSO and GRO,
 * one system call sends or receives many datagrams.
 */
export class DatagramSocket {
  readonly address: SocketAddress;
  readonly buffers: SocketBuffers;
  readonly family: 4 | 6;
  /**
   * The buffer for the next datagram. Read this field again for every datagram: after `send` has returned false, the
   * old buffer is still in use and the field has a new one.
   */
  sendBuffer = Buffer.allocUnsafeSlow(SEND_BUFFER_BYTES);
  /** Whether UDP GSO and GRO are in use; otherwise a text with the reason. */
  readonly segmentation: 'on' | string;
  readonly joined: JoinedDatagrams;
  private readonly socket: dgram.Socket;
  private readonly settings: SocketSettings;
  private readonly options: SocketOptions | undefined;
  private readonly kernel: Segmentation | undefined;
  private isClosed = false;

  private constructor(
    socket: dgram.Socket,
    settings: SocketSettings,
    options: SocketOptions | string,
    joined = new JoinedDatagrams(),
  ) {
    const { address, port, family } = socket.address();
    this.socket = socket;
    this.settings = settings;
    this.joined = joined;
    this.address = { host: address, port };
    this.family = family === 'IPv6' ? 6 : 4;
    this.options = typeof options === 'string' ? undefined : options;
    this.options?.allowFragments(false, this.family);
    const segmentation = settings.segmentation ? startSegmentation(options) : 'turned off';
    this.kernel = typeof segmentation === 'string' ? undefined : segmentation;
    this.segmentation = typeof segmentation === 'string' ? segmentation : 'on';
    if (settings.socketBufferBytes > 0) askForBuffers(socket, settings.socketBufferBytes);
    this.buffers = { receiveBytes: socket.getRecvBufferSize(), sendBytes: socket.getSendBufferSize() };
  }

  /** @throws FlotillaError `ADDRESS_IN_USE` or `ADDRESS_UNREACHABLE` */
  static async bind(listen: SocketAddress, settings: SocketSettings): Promise<DatagramSocket> {
    const socket = await bindSocket(await resolveHost(listen.host, 0), listen, false);
    return new DatagramSocket(socket, settings, await SocketOptions.of(socket));
  }

  /**
   * Binds another socket to the port of this wildcard socket, for one address of the machine. It does not keep the process alive. The
   * port is open to other processes only for that moment.
   *
   * @returns `undefined` on a system whose socket options cannot be set
   * @throws FlotillaError as {@link bind}
   */
  async bindAddress(host: string): Promise<DatagramSocket | undefined> {
    if (this.isClosed || this.options?.sharePort(true) !== true) return undefined;
    const socket = await bindSocket(this.mapped(host), { host, port: this.address.port }, true).finally(() => {
      if (!this.isClosed) this.options?.sharePort(false);
    });
    return new DatagramSocket(socket.unref(), this.settings, await SocketOptions.of(socket), this.joined);
  }

  onDatagram(budget: LoopBudget, listener: DatagramListener, onError: (error: Error) => void): void {
    const { joined, kernel } = this;
    const slice = new ReceiveSlice(this.socket, budget);
    this.socket.on('message', (message, { address, port }) => {
      slice.begin(message);
      let start = 0;
      let isWanted = true;
      do {
        const firstEnd = kernel === undefined ? message.length : joined.end(message, start);
        const end = firstEnd === message.length ? firstEnd : joined.runEnd(message, start, firstEnd);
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
   * Sends the first `size` bytes of `sendBuffer` as one datagram. With `segmentBytes` they leave as datagrams of this length,
   * of which only the last may be shorter; `segmentation` must be on then.
   *
   * @returns false if the kernel's buffer is full. The datagrams were queued then, and the caller should send nothing
   * more until `isBlocked()` is false.
   */
  send(size: number, host: string, port: number, segmentBytes = 0): boolean {
    const { kernel } = this;
    if (this.isClosed) return true;
    if (kernel !== undefined && !this.cutAt(kernel, size, host, segmentBytes)) return false;
    if (kernel === undefined || kernel.segmentBytes === 0) this.socket.send(this.sendBuffer, 0, size, port, host);
    else this.socket.send(this.sendBuffer, 0, size, port, host, kernel.watch(host));
    if (this.socket.getSendQueueSize() === 0) return true;
    this.sendBuffer = Buffer.allocUnsafeSlow(SEND_BUFFER_BYTES);
    return false;
  }

  /**
   * Sends `bytes`, which must not be changed afterwards. `sent` is called with the error, or with null on success. Nothing finds the size of
   * the path for such datagrams, so IP may fragment those above the size that every path carries.
   */
  sendBytes(bytes: Uint8Array, host: string, port: number, sent: (error: Error | null) => void): void {
    if (this.isClosed) return;
    const isLarge = bytes.length > LIMITS.initialDatagramBytesMin;
    // With GSO, the kernel neither fragments a datagram nor sends it on every path.
    if (!this.isBlocked()) this.kernel?.cutAt(0);
    if (isLarge) this.options?.allowFragments(true, this.family);
    this.socket.send(bytes, 0, bytes.length, port, host, sent);
    if (isLarge) this.options?.allowFragments(false, this.family);
  }

  /** Whether one message to `host` can leave as several datagrams of `segmentBytes`. */
  cuts(host: string, segmentBytes: number): boolean {
    return this.kernel?.cuts(host, segmentBytes) === true;
  }

  /**
   * Tells the kernel how to cut the next message. While others wait in the queue, for which the present length is right,
   * nothing can be changed. Returns false then, and the datagram is lost.
   */
  private cutAt(kernel: Segmentation, size: number, host: string, segmentBytes: number): boolean {
    if (segmentBytes === 0 ? kernel.keepsWhole(size, host) : kernel.segmentBytes === segmentBytes) return true;
    return !this.isBlocked() && kernel.cutAt(segmentBytes);
  }

  /** How many bytes wait for the kernel. */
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
    return net.isIP(host) === 0 ? undefined : this.mapped(unmapped(canonical(host)));
  }

  close(): Promise<void> {
    this.isClosed = true;
    return new Promise((resolve) => this.socket.close(() => resolve()));
  }

  unref(): void {
    this.socket.unref();
  }

  private wantedFamily(): 0 | 4 | 6 {
    if (this.family === 4) return 4;
    return this.onlyIpv6() ? 6 : 0;
  }

  private onlyIpv6(): boolean {
    return this.family === 6 && this.address.host !== '::' && unmapped(this.address.host) === this.address.host;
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

/** Turns on UDP GSO and GRO. Returns a text with the reason if that is not possible. */
function startSegmentation(options: SocketOptions | string): Segmentation | string {
  if (typeof options === 'string') return options;
  const isKnown = options.setSegmentBytes(0) && options.joinDatagrams();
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

function askForBuffers(socket: dgram.Socket, bytes: number): void {
  try {
    socket.setRecvBufferSize(bytes);
    socket.setSendBufferSize(bytes);
  } catch {
    // Some systems refuse instead of granting less. `buffers` reports the size that they keep.
  }
}

const SEND_BUFFER_BYTES = 65_536;

/**
 * Collects datagrams for one address that UDP GSO can send with one system call. They are written back to back into the
 * send buffer of the socket. A datagram that is shorter than the others ends the batch.
 *
 * All connections of a socket share one batch. Each of them calls `flush` when it has sent everything. Another one may send before
 * that, when the first tells its user that there is room again.
 */
export class DatagramBatch {
  private readonly socket: Pick<DatagramSocket, 'send' | 'sendBuffer' | 'cuts'>;
  private readonly counters: EndpointCounters;
  private bytes = 0;
  private segmentBytes = 0;
  /** One view of the send buffer for each datagram of a batch. */
  private places: Buffer[] = [];
  /** The view of all of them. */
  private whole: Buffer = Buffer.alloc(0);
  private placesIn: Buffer | undefined;
  private placeBytes = 0;
  private host = '';
  private port = 0;

  constructor(socket: DatagramBatch['socket'], counters: EndpointCounters) {
    this.socket = socket;
    this.counters = counters;
  }

  /**
   * Returns the buffer for the next datagram, which goes to `host` and `port`.
   *
   * @param segmentBytes the length of the longest datagram to the address; 0 if each has to leave by itself
   */
  next(host: string, port: number, segmentBytes: number): Buffer {
    const { socket } = this;
    const isCut = segmentBytes > 0 && segmentBytes <= JOINED_BYTES_MAX && socket.cuts(host, segmentBytes);
    const wanted = isCut ? segmentBytes : 0;
    if (this.bytes > 0 && (this.port !== port || this.host !== host || this.segmentBytes !== wanted)) this.flush();
    this.host = host;
    this.port = port;
    this.segmentBytes = wanted;
    if (!isCut) return socket.sendBuffer;
    if (this.placesIn !== socket.sendBuffer || this.placeBytes !== segmentBytes) this.divide(segmentBytes);
    return this.places[this.bytes / segmentBytes] as Buffer;
  }

  /** Returns the buffer for up to `countMax` datagrams, of which `next` has returned the first; `undefined` if they leave one by one. */
  rest(countMax: number): Buffer | undefined {
    const { bytes, segmentBytes, whole } = this;
    if (segmentBytes === 0) return undefined;
    const end = bytes + countMax * segmentBytes;
    return bytes === 0 && end >= whole.length ? whole : whole.subarray(bytes, end);
  }

  /** Adds the datagrams that were written into the buffer. Returns false if the kernel's buffer is full. */
  add(size: number): boolean {
    this.bytes += size;
    const { segmentBytes, places } = this;
    if (segmentBytes > 0 && size % segmentBytes === 0 && this.bytes < segmentBytes * places.length) return true;
    return this.flush();
  }

  /** Sends what was added. Returns false if the kernel's buffer is full. */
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
    this.places = Array.from({ length: count }, (_, i) =>
      sendBuffer.subarray(i * segmentBytes, (i + 1) * segmentBytes),
    );
    this.whole = sendBuffer.subarray(0, count * segmentBytes);
    this.placesIn = sendBuffer;
    this.placeBytes = segmentBytes;
  }
}

/** Linux cuts a message into at most 64 datagrams (UDP_MAX_SEGMENTS), newer versions into 128. */
const SEGMENTS_MAX = 64;
/** The longest message of a UDP socket over IPv4. */
const BATCH_BYTES_MAX = 65_507;

/**
 * Frees the memory of a long message from a socket at once. Otherwise it waits for the garbage collector, which a transfer then starts ten
 * times a second, and which stops the process for up to 10 ms each time.
 *
 * JavaScript can only give memory away: here to a port whose other end is closed, so that nobody gets it. That takes 1 us.
 *
 * @param last the last datagram of the message, whose others nobody uses any more either. Node.js gives each message memory of its
 * own
 */
export function freeMemory({ buffer, byteOffset, length }: Buffer): void {
  const isEnd = byteOffset + length === buffer.byteLength;
  if (buffer.byteLength < FREED_BYTES_MIN || !isEnd || !(buffer instanceof ArrayBuffer)) return;
  nowhere ??= openNowhere();
  nowhere.postMessage(null, [buffer]);
}

let nowhere: MessagePort | undefined;

function openNowhere(): MessagePort {
  const { port1, port2 } = new MessageChannel();
  port1.unref();
  port2.close();
  return port1;
}

/**
 * Limits the time for which a socket receives in one event-loop iteration. Node.js reads up to 32 messages in a row, of
 * which each may contain 48 datagrams. During a transfer that takes 10 ms and more, and small calls on other sockets
 * wait. After the slice the rest stays in the buffer of the kernel until the next turn.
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

  /** Call it before a message is handled. Short ones do not begin a slice, because 32 of them are quick. */
  begin(message: Buffer): void {
    if (this.isOpen || message.length < LONG_BYTES) return;
    this.isOpen = true;
    this.slice.begin(performance.now(), message[0] === FRAGMENT);
    setImmediate(this.endTurn);
  }

  /** Call it when a message was handled. */
  check(): void {
    if (!this.isOpen || this.isStopped || !this.slice.isOver(performance.now())) return;
    this.isStopped = handleOf(this.socket).recvStop?.() === 0;
  }

  private readonly endTurn = (): void => {
    this.isOpen = false;
    if (!this.isStopped) return;
    this.isStopped = false;
    handleOf(this.socket).recvStart?.();
  };
}

/**
 * How long a socket may receive, or a connection may send, in one event-loop iteration. A small call waits for such a
 * slice several times on its way. With ordinary packets it has its full slice of the budget. Long packets need only a
 * tenth of that for a whole message of the kernel, so their slice is short, and grows with the time that others take: a
 * busy node slows a transfer down, but does not stop it.
 */
export class TransferSlice {
  private readonly budget: LoopBudget;
  private endMs = 0;
  /** When the clock was last read for the slice, which is about when it ended. */
  private lookedMs = 0;

  constructor(budget: LoopBudget) {
    this.budget = budget;
  }

  begin(nowMs: number, hasLongPackets: boolean): void {
    const sliceMs = this.budget.sliceMs('transfer');
    const shareMs = Math.max(SLICE_MS_MIN, (nowMs - this.lookedMs) * SHARE);
    this.endMs = nowMs + (hasLongPackets ? Math.min(shareMs, sliceMs) : sliceMs);
    this.lookedMs = nowMs;
  }

  isOver(nowMs: number): boolean {
    this.lookedMs = nowMs;
    return nowMs >= this.endMs;
  }
}

/** Smaller messages are left to the garbage collector. */
const FREED_BYTES_MIN = 16_384;

const LONG_BYTES = 4_096;

const SHARE = 0.25;
const SLICE_MS_MIN = 0.05;
