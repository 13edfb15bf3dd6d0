import { type Clock, Prng, type Random } from '../../base/index.js';
import { EventTrace } from './event-trace.js';

/** The properties of a simulated link. Each rate is a probability between 0 and 1 that applies to every message. */
export interface LinkOptions {
  /** One-way delay. Default: always 1 ms. */
  readonly latency: Latency;
  /** Fraction of the messages that are lost. Default 0. */
  readonly lossRate: number;
  /** Fraction of the messages that are delivered twice, each copy with its own delay. Default 0. */
  readonly duplicateRate: number;
  /** Fraction of the messages that later ones may overtake. All others arrive in order. Default 0. */
  readonly reorderRate: number;
  /** Capacity of each direction between two hosts. Default `Infinity`. */
  readonly bytesPerSecond: number;
  /** Number of bytes that may wait to be sent in one direction. Further messages are dropped. Default `Infinity`. */
  readonly queueBytesMax: number;
}

export interface SimulatedNetworkOptions<T> {
  readonly clock: Clock;
  /** A seed, or a random generator. The same seed and the same calls replay identically. */
  readonly seed: string | number | Prng;
  /** Properties of each direction between two hosts. */
  readonly link?: Partial<LinkOptions>;
  /** Returns the number of bytes that a message needs on the link. Default: its `length`, or 0 if it has none. */
  readonly sizeOf?: (payload: T) => number;
  /** Returns the text that describes a message in the trace. Default: its size. */
  readonly describe?: (payload: T) => string;
}

export type MessageHandler<T> = (payload: T, from: string) => void;

/**
 * Delivers datagrams, or messages of any type, between named hosts on a simulated clock. Random faults come from one
 * seeded generator. Tests add others with `cut` and `heal` for single directions, and `partition` for groups of hosts.
 *
 * A payload of bytes is copied when it is sent. Other payloads are passed by reference and must not be changed
 * afterwards.
 */
export class SimulatedNetwork<T = Uint8Array> {
  /** Records every send, delivery and drop with its simulated time. */
  readonly trace = new EventTrace();
  readonly counters = { sent: 0, delivered: 0, lost: 0, duplicated: 0, reordered: 0, overflowed: 0, cut: 0, nobody: 0 };
  /** May be replaced at any time. The new properties apply to messages that are sent afterwards. */
  link: LinkOptions;
  private readonly clock: Clock;
  private readonly random: Prng;
  private readonly sizeOf: (payload: T) => number;
  private readonly describe: (payload: T) => string;
  private readonly handlers = new Map<string, MessageHandler<T>>();
  private readonly directions = new Map<string, Direction>();
  private readonly cuts = new Set<string>();

  constructor(options: SimulatedNetworkOptions<T>) {
    this.clock = options.clock;
    this.random = typeof options.seed === 'object' ? options.seed : new Prng(options.seed);
    this.sizeOf = options.sizeOf ?? lengthOf;
    this.describe = options.describe ?? ((payload) => `${this.sizeOf(payload)} B`);
    this.link = { ...LINK_DEFAULTS, ...options.link };
  }

  /** Attaches a host to the network. A second call replaces its handler, as after a restart of its process. */
  onMessage(host: string, handler: MessageHandler<T>): void {
    this.handlers.set(host, handler);
  }

  /** Detaches a host from the network. Messages to it are dropped on arrival, and their senders are not informed. */
  detach(host: string): void {
    this.handlers.delete(host);
  }

  send(from: string, to: string, payload: T): void {
    const { link, random } = this;
    const name = `${from}>${to}`;
    // Every message draws the same random numbers, even when it is dropped, so that a cut does not change later faults.
    const isLost = random.chance(link.lossRate);
    const latencyMs = link.latency(random);
    const isOvertaken = random.chance(link.reorderRate);
    const overtakenMs = isOvertaken ? link.latency(random) : 0;
    const isDuplicated = random.chance(link.duplicateRate);
    const duplicateMs = isDuplicated ? link.latency(random) : 0;
    this.counters.sent += 1;
    this.record('send', name, payload);
    const leftMs = this.cuts.has(name) ? CUT : this.transmit(name, this.sizeOf(payload));
    if (leftMs === CUT || leftMs === OVERFLOWED || isLost) {
      this.drop(typeof leftMs === 'string' ? leftMs : 'lost', name, payload);
      return;
    }
    if (isOvertaken) this.counters.reordered += 1;
    const arrivalMs = isOvertaken ? leftMs + latencyMs + overtakenMs : this.inOrder(name, leftMs + latencyMs);
    this.deliverAt(arrivalMs, from, to, copyOf(payload));
    if (!isDuplicated) return;
    this.counters.duplicated += 1;
    this.deliverAt(leftMs + duplicateMs, from, to, copyOf(payload));
  }

  /** Drops all messages from one host to another, including those in flight. The other direction is not affected. */
  cut(from: string, to: string): void {
    this.cuts.add(`${from}>${to}`);
  }

  cutBoth(a: string, b: string): void {
    this.cut(a, b);
    this.cut(b, a);
  }

  /** Cuts all directions between hosts of different groups. Hosts that are in no group are not affected. */
  partition(...groups: readonly (readonly string[])[]): void {
    for (const group of groups) {
      for (const other of groups) {
        if (group === other) continue;
        for (const from of group) for (const to of other) this.cut(from, to);
      }
    }
  }

  /** Restores one direction, or all of them when it is called without arguments. */
  heal(from?: string, to?: string): void {
    if (from === undefined || to === undefined) this.cuts.clear();
    else this.cuts.delete(`${from}>${to}`);
  }

  healBoth(a: string, b: string): void {
    this.heal(a, b);
    this.heal(b, a);
  }

  isCut(from: string, to: string): boolean {
    return this.cuts.has(`${from}>${to}`);
  }

  /** Returns the time at which the last byte has left the sender's queue, or `overflowed` when the queue is full. */
  private transmit(name: string, sizeBytes: number): number | typeof OVERFLOWED {
    const { bytesPerSecond, queueBytesMax } = this.link;
    const nowMs = this.clock.nowMs();
    if (bytesPerSecond === Number.POSITIVE_INFINITY) return nowMs;
    const direction = this.direction(name);
    const startMs = Math.max(nowMs, direction.busyUntilMs);
    const queuedBytes = ((startMs - nowMs) / 1_000) * bytesPerSecond;
    if (queuedBytes + sizeBytes > queueBytesMax) return OVERFLOWED;
    direction.busyUntilMs = startMs + (sizeBytes / bytesPerSecond) * 1_000;
    return direction.busyUntilMs;
  }

  /** Returns `atMs`, or the latest arrival in this direction if that is later, so that messages stay in order. */
  private inOrder(name: string, atMs: number): number {
    const direction = this.direction(name);
    direction.lastArrivalMs = Math.max(direction.lastArrivalMs, atMs);
    return direction.lastArrivalMs;
  }

  private direction(name: string): Direction {
    return this.directions.getOrInsert(name, { busyUntilMs: 0, lastArrivalMs: 0 });
  }

  private deliverAt(atMs: number, from: string, to: string, payload: T): void {
    this.clock.setTimer(atMs - this.clock.nowMs(), () => this.deliver(from, to, payload));
  }

  private deliver(from: string, to: string, payload: T): void {
    const name = `${from}>${to}`;
    const handler = this.handlers.get(to);
    if (handler === undefined || this.cuts.has(name)) {
      this.drop(handler === undefined ? 'nobody' : CUT, name, payload);
      return;
    }
    this.counters.delivered += 1;
    this.record('deliver', name, payload);
    handler(payload, from);
  }

  private drop(cause: 'cut' | 'lost' | 'overflowed' | 'nobody', name: string, payload: T): void {
    this.counters[cause] += 1;
    this.record(cause, name, payload);
  }

  private record(what: string, name: string, payload: T): void {
    this.trace.record(`${this.clock.nowMs().toFixed(3)} ${what} ${name} ${this.describe(payload)}`);
  }
}

interface Direction {
  busyUntilMs: number;
  lastArrivalMs: number;
}

const CUT = 'cut';
const OVERFLOWED = 'overflowed';

const LINK_DEFAULTS: LinkOptions = {
  latency: fixedLatency(1),
  lossRate: 0,
  duplicateRate: 0,
  reorderRate: 0,
  bytesPerSecond: Number.POSITIVE_INFINITY,
  queueBytesMax: Number.POSITIVE_INFINITY,
};

function lengthOf(payload: unknown): number {
  const length = (payload as { readonly length?: unknown } | null | undefined)?.length;
  return typeof length === 'number' ? length : 0;
}

function copyOf<T>(payload: T): T {
  if (!(payload instanceof Uint8Array)) return payload;
  return (Buffer.isBuffer(payload) ? Buffer.from(payload) : new Uint8Array(payload)) as T & Uint8Array;
}

/** Returns the one-way delay of a message in milliseconds. */
export type Latency = (random: Random) => number;

export function fixedLatency(ms: number): Latency {
  return () => ms;
}

export function uniformLatency(minMs: number, maxMs: number): Latency {
  return (random) => minMs + random.float() * (maxMs - minMs);
}

/**
 * Log-normally distributed delays. Half of the messages take less than `medianMs` and a few take much longer, as on
 * real networks. A `sigma` of 0.25 resembles a good LAN (p99 is 1.8 times the median), 1 a bad one (ten times the
 * median).
 */
export function longTailLatency(medianMs: number, sigma: number): Latency {
  return (random) => medianMs * Math.exp(sigma * standardNormal(random));
}

/** Returns a normally distributed number, using the Box-Muller transform. */
function standardNormal(random: Random): number {
  const radius = Math.sqrt(-2 * Math.log(1 - random.float()));
  return radius * Math.cos(2 * Math.PI * random.float());
}
