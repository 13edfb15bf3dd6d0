import type { TlsMaterial } from '../types.js';
import type { ImageCalls } from './images.js';
import type { Message, Order } from './order.js';
import type { OpenTokens } from './tokens.js';

/** The roles of one system. Each runs in a separate process. */
export interface Stack {
  /** Starts the director or broker, if the system has one. `pid` is the process whose CPU time counts. */
  startHub?(member: Member): Promise<Hub>;
  /** Resolves to the port, if the client needs it. */
  startWorker(member: Member): Promise<number | undefined>;
  startClient(member: Member): Promise<Client>;
}

/** A system has only the methods that its cases need. All except the echoes call the first worker. */
export interface Client extends Partial<Record<Direction | TokenFlow, Transfer>> {
  readonly echo?: Echo;
  readonly echoes?: Partial<Record<EchoMethod, Echo<Message>>>;
  readonly images?: ImageCalls;
  readonly openTokens?: OpenTokens;
}

export interface Hub {
  readonly port: number;
  readonly pid: number;
}

/** What a deployment has in addition to plain calls and streams. */
export interface Extras {
  /** Each worker has pools with `RUNNERS` threads or processes. */
  readonly pools?: boolean;
  /** The client and the workers record a span for each call. */
  readonly tracing?: boolean;
  /** The client is an HTTP client, which reaches the workers through this server. */
  readonly front?: 'gateway' | 'route' | 'proxy';
}

export interface Member extends Extras {
  readonly id: string;
  readonly tls: TlsMaterial;
  readonly files: TlsMaterial;
  readonly hubPort: number;
  readonly workerPorts: readonly number[];
  readonly frontPort: number;
  /** The URL of the root export of Flotilla's package. */
  readonly entry: string;
}

export type Echo<T = Order> = (message: T) => Promise<T>;

/** An echo that has `SLOTS` slots on each worker, that runs in a pool, or that passes through a front. */
export type EchoMethod = 'limited' | 'threads' | 'processes' | 'front';

export const SLOTS = 4;
export const RUNNERS = 2;

/** Streams to or from a worker. Resolves to the number of bytes or tokens that the receiver has counted. */
export type Transfer = (count: number) => Promise<number>;
export type Direction = 'upload' | 'download';
/** Tokens at full speed: from a worker, to a worker, or each after the echo of the previous one. */
export type TokenFlow = 'replies' | 'requests' | 'pingPong';

/** HTTP connections stay open while other systems are measured. */
export const KEEP_ALIVE_MS = 600_000;

export const HOST = '127.0.0.1';

/** Balances calls for a client that has no load balancer. */
export function roundRobin<T>(workers: readonly Echo<T>[]): Echo<T> {
  let calls = 0;
  return (message) => (workers[calls++ % workers.length] as Echo<T>)(message);
}
