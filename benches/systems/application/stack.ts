import type { TlsMaterial } from '../types.js';
import type { ImageCalls } from './images.js';
import type { Order } from './order.js';
import type { OpenTokens } from './tokens.js';

/** The roles of one system. Each runs in a separate process. */
export interface Stack {
  /** Starts the director or broker, if the system has one. `pid` is the process whose CPU time counts. */
  startHub?(member: Member): Promise<Hub>;
  /** Resolves to the port, if the client needs it. */
  startWorker(member: Member): Promise<number | undefined>;
  startClient(member: Member): Promise<Client>;
}

/** A system has only the methods that its cases need. All except `echo` call the first worker. */
export interface Client {
  readonly echo?: Echo;
  readonly upload?: Transfer;
  readonly download?: Transfer;
  readonly images?: ImageCalls;
  readonly openTokens?: OpenTokens;
}

export interface Hub {
  readonly port: number;
  readonly pid: number;
}

export interface Member {
  readonly id: string;
  readonly tls: TlsMaterial;
  readonly files: TlsMaterial;
  readonly hubPort: number;
  readonly workerPorts: readonly number[];
  /** The URL of the root export of Flotilla's package. */
  readonly entry: string;
}

export type Echo = (order: Order) => Promise<Order>;

/** Streams to or from a worker. Resolves to the number of bytes that the receiver has counted. */
export type Transfer = (sizeBytes: number) => Promise<number>;
export type Direction = 'upload' | 'download';

/** HTTP connections stay open while other systems are measured. */
export const KEEP_ALIVE_MS = 600_000;

export const HOST = '127.0.0.1';

/** Balances calls for a client that has no load balancer. */
export function roundRobin(workers: readonly Echo[]): Echo {
  let calls = 0;
  return (order) => (workers[calls++ % workers.length] as Echo)(order);
}
