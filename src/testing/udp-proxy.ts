import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { formatAddress, Prng, type SocketAddress } from '../base/index.js';
import { performance } from '../system/index.js';
import { PreciseQueue } from './precise-queue.js';

/** The properties of one direction through the proxy. Each rate is a probability that applies to every datagram. */
export interface ProxyPath {
  /** One-way delay that the proxy adds. With the default of 0, datagrams are forwarded immediately. */
  readonly delayMs: number;
  /** Upper bound of an additional random delay, by which datagrams can overtake each other. Default 0. */
  readonly jitterMs: number;
  /** Fraction of the datagrams that are lost. Default 0. */
  readonly lossRate: number;
  /** Fraction of the datagrams that are forwarded twice. Default 0. */
  readonly duplicateRate: number;
  /** Fraction of the datagrams that are delayed by another `reorderMs`, so that later ones overtake them. Default 0. */
  readonly reorderRate: number;
  /** Additional delay of reordered datagrams. Default 5. */
  readonly reorderMs: number;
  /**
   * Bandwidth of the path in bytes per second. Excess datagrams are queued for up to 100 ms, and dropped beyond that.
   * Default: no limit.
   */
  readonly bytesPerSecond: number;
}

export interface UdpProxyOptions {
  /** The address to which datagrams of clients are forwarded. */
  readonly target: SocketAddress;
  /** The address to which clients send. Default: a free port of 127.0.0.1, or of ::1 for an IPv6 target. */
  readonly listen?: SocketAddress;
  /** Properties of both directions. */
  readonly path?: Partial<ProxyPath>;
  /** Properties that differ from `path` in the direction from clients to the target. */
  readonly toTarget?: Partial<ProxyPath>;
  /** Properties that differ from `path` in the direction from the target to clients. */
  readonly toClient?: Partial<ProxyPath>;
  /**
   * Returns per-client overrides, and is called for each datagram: `{ lossRate: 1 }` cuts the client off. Nodes of a
   * cluster send from the port on which they listen, so the address identifies them.
   */
  readonly pathOf?: (client: SocketAddress, direction: ProxyDirection) => Partial<ProxyPath> | undefined;
  /**
   * Whether delays are accurate to a fraction of a millisecond, which uses up to a whole core while datagrams are
   * delayed. Otherwise they may be one or two milliseconds longer. Default true.
   */
  readonly hasExactDelays?: boolean;
  /**
   * Seed for random faults. Which datagrams they affect also depends on the order of arrival in real time. Default 1.
   */
  readonly seed?: string | number;
}

export type ProxyDirection = 'toTarget' | 'toClient';

/**
 * A UDP proxy between real sockets on loopback, which can lose, delay, duplicate and reorder datagrams, and cut
 * directions.
 *
 * ```
 *   client a -> [listen] -> upstream socket of a -> target
 *   client b -> [listen] -> upstream socket of b -> target
 * ```
 *
 * Like a NAT, it uses a separate upstream socket for each client address, so that the target can tell clients apart.
 * `rebind` replaces these sockets. Delays are accurate to a fraction of a millisecond (see {@link PreciseQueue}).
 */
export class UdpProxy {
  readonly counters = {
    toTarget: { received: 0, forwarded: 0, lost: 0, duplicated: 0, reordered: 0, cut: 0 },
    toClient: { received: 0, forwarded: 0, lost: 0, duplicated: 0, reordered: 0, cut: 0 },
  };
  private target: SocketAddress;
  private readonly listener: Socket;
  private readonly clients = new Map<string, ProxyClient>();
  private readonly paths: Record<ProxyDirection, ProxyPath>;
  /** When the path will have sent all queued datagrams, if `bytesPerSecond` is set. */
  private readonly freeMs: Record<ProxyDirection, number> = { toTarget: 0, toClient: 0 };
  private readonly cuts: Record<ProxyDirection, boolean> = { toTarget: false, toClient: false };
  private readonly pathOf: UdpProxyOptions['pathOf'];
  private readonly queue: PreciseQueue;
  private readonly random: Prng;
  private boundAddress: SocketAddress = { host: '', port: 0 };
  private closing: Promise<void> | undefined;

  private constructor(options: UdpProxyOptions) {
    this.target = options.target;
    this.paths = {
      toTarget: { ...PATH_DEFAULTS, ...options.path, ...options.toTarget },
      toClient: { ...PATH_DEFAULTS, ...options.path, ...options.toClient },
    };
    this.pathOf = options.pathOf;
    this.queue = new PreciseQueue(options.hasExactDelays);
    this.random = new Prng(options.seed ?? 1);
    this.listener = openSocket(options.target);
    this.listener.on('message', (datagram, from) => this.fromClient(datagram, from.address, from.port));
  }

  /** Binds the socket that clients send to. Rejects when its address cannot be bound. */
  static async start(options: UdpProxyOptions): Promise<UdpProxy> {
    const proxy = new UdpProxy(options);
    const listen = options.listen ?? { host: loopbackOf(options.target), port: 0 };
    proxy.listener.bind(listen.port, listen.host);
    await once(proxy.listener, 'listening').catch((error: unknown) => {
      proxy.listener.close();
      throw error;
    });
    proxy.listener.on('error', ignore);
    enlargeBuffers(proxy.listener);
    proxy.boundAddress = { host: listen.host, port: proxy.listener.address().port };
    return proxy;
  }

  /** The address to which clients send. */
  get address(): SocketAddress {
    return this.boundAddress;
  }

  /** Changes the properties of one direction, or of both by default, for datagrams that arrive afterwards. */
  setPath(path: Partial<ProxyPath>, direction?: ProxyDirection): void {
    for (const each of directionsOf(direction)) this.paths[each] = { ...this.paths[each], ...path };
  }

  /** Changes the target for datagrams that arrive afterwards, for example when it has restarted on another port. */
  setTarget(target: SocketAddress): void {
    this.target = target;
  }

  /** Drops all datagrams in one direction, or in both by default, including those in flight. */
  cut(direction?: ProxyDirection): void {
    for (const each of directionsOf(direction)) this.cuts[each] = true;
  }

  heal(direction?: ProxyDirection): void {
    for (const each of directionsOf(direction)) this.cuts[each] = false;
  }

  /** Simulates NAT rebinding: with its next datagram, each client gets a new upstream socket and so a new address. */
  rebind(): void {
    for (const client of this.clients.values()) client.socket.close();
    this.clients.clear();
  }

  /** Drops the in-flight datagrams and closes all sockets. Idempotent. */
  close(): Promise<void> {
    this.closing ??= new Promise((resolve) => {
      this.queue.close();
      this.rebind();
      this.listener.close(() => resolve());
    });
    return this.closing;
  }

  private fromClient(datagram: Buffer, host: string, port: number): void {
    if (this.closing !== undefined) return;
    const client = this.clientAt({ host, port });
    this.relay('toTarget', client, datagram.length, () => client.send(datagram, this.target));
  }

  private fromTarget(datagram: Buffer, client: ProxyClient): void {
    if (this.closing !== undefined) return;
    this.relay('toClient', client, datagram.length, () =>
      this.listener.send(datagram, client.address.port, client.address.host, ignore),
    );
  }

  private clientAt(address: SocketAddress): ProxyClient {
    const key = formatAddress(address);
    return this.clients.getOrInsertComputed(key, () => {
      const client = new ProxyClient(address, openSocket(this.target));
      client.socket.on('message', (datagram) => this.fromTarget(datagram, client));
      return client;
    });
  }

  /** Applies the faults of a direction to one datagram, and calls `send` for each copy that gets through. */
  private relay(direction: ProxyDirection, { address }: ProxyClient, bytes: number, send: () => void): void {
    const { random, counters } = this;
    const path = { ...this.paths[direction], ...this.pathOf?.(address, direction) };
    const counter = counters[direction];
    const copies = random.chance(path.duplicateRate) ? 2 : 1;
    const isLost = random.chance(path.lossRate);
    const isHeldBack = random.chance(path.reorderRate);
    counter.received += 1;
    if (this.cuts[direction]) {
      counter.cut += 1;
      return;
    }
    if (isLost) {
      counter.lost += 1;
      return;
    }
    counter.duplicated += copies - 1;
    counter.reordered += isHeldBack ? 1 : 0;
    const queuedMs = this.queuedMs(direction, path.bytesPerSecond, bytes);
    if (queuedMs === undefined) {
      counter.lost += 1;
      return;
    }
    for (let copy = 0; copy < copies; copy += 1) {
      const delayMs = queuedMs + path.delayMs + random.float() * path.jitterMs + (isHeldBack ? path.reorderMs : 0);
      this.queue.run(delayMs, () => this.forward(direction, send));
    }
  }

  /** The queueing and transmission delay of a datagram; `undefined` if the queue is full. */
  private queuedMs(direction: ProxyDirection, bytesPerSecond: number, bytes: number): number | undefined {
    if (bytesPerSecond === Number.POSITIVE_INFINITY) return 0;
    const nowMs = performance.now();
    const startMs = Math.max(nowMs, this.freeMs[direction]);
    if (startMs > nowMs + QUEUE_MS) return undefined;
    this.freeMs[direction] = startMs + (bytes * 1_000) / bytesPerSecond;
    return this.freeMs[direction] - nowMs;
  }

  private forward(direction: ProxyDirection, send: () => void): void {
    const counter = this.counters[direction];
    if (this.cuts[direction]) {
      counter.cut += 1;
      return;
    }
    counter.forwarded += 1;
    send();
  }
}

/** A client address and the upstream socket that represents it. */
class ProxyClient {
  readonly address: SocketAddress;
  readonly socket: Socket;
  private open = true;

  constructor(address: SocketAddress, socket: Socket) {
    this.address = address;
    this.socket = socket;
    socket.on('error', ignore);
    socket.once('close', () => {
      this.open = false;
    });
    socket.bind(0, () => enlargeBuffers(socket));
  }

  send(datagram: Buffer, target: SocketAddress): void {
    if (this.open) this.socket.send(datagram, target.port, target.host, ignore);
  }
}

/** Maximum queueing delay on a path with limited bandwidth. */
const QUEUE_MS = 100;
const PATH_DEFAULTS: ProxyPath = {
  bytesPerSecond: Number.POSITIVE_INFINITY,
  delayMs: 0,
  jitterMs: 0,
  lossRate: 0,
  duplicateRate: 0,
  reorderRate: 0,
  reorderMs: 5,
};

function directionsOf(direction: ProxyDirection | undefined): readonly ProxyDirection[] {
  return direction === undefined ? ['toTarget', 'toClient'] : [direction];
}

function openSocket(target: SocketAddress): Socket {
  return createSocket(target.host.includes(':') ? 'udp6' : 'udp4');
}

function loopbackOf(target: SocketAddress): string {
  return target.host.includes(':') ? '::1' : '127.0.0.1';
}

/** Requests large buffers, so that datagrams are lost only according to the options. */
function enlargeBuffers(socket: Socket): void {
  try {
    socket.setRecvBufferSize(4 * 1024 * 1024);
    socket.setSendBufferSize(4 * 1024 * 1024);
  } catch {
    // The proxy works with the default sizes too.
  }
}

function ignore(): void {}
