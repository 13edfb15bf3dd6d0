import type { LoadOptions } from '../harness/load.js';

/** PEM texts: the certificate of the authority, and the certificate and key of this process. */
export interface TlsMaterial {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** The name in the certificates of servers, which clients verify whatever the address is. */
export const BENCH_SERVER_NAME = 'worker.flotilla.internal';

/** A server under test. It echoes payloads, and streams messages until the client closes the stream. */
export interface BenchServer {
  readonly port: number;
  /** The port that the server advertises for transfers, if it has one. Set it to that of a proxy before a client connects. */
  bulkPort?: number | undefined;
  /** The resource usage of another process that is part of the server. */
  otherUsage?(): Promise<{ readonly cpuUs: number; readonly rssBytes: number }>;
}

/** A connected client under test. */
export interface BenchClient {
  /** Sends a payload, and resolves when it has come back. `urgent` gives the call priority if the system supports that. */
  echo(payload: Uint8Array, urgent?: boolean): Promise<unknown>;
  /** Opens a stream on which the server sends messages of `messageBytes`; missing when the system has no streams. */
  readonly openStream?: (messageBytes: number, onMessage: (message: Uint8Array) => void) => MessageStream;
}

/** A client that can also send a stream of messages. */
export interface TransferClient extends Required<BenchClient> {
  /** Sends messages of `messageBytes` until it is stopped. `onMessage` is called for each that was written. */
  upload(messageBytes: number, onMessage: (message: Uint8Array) => void): MessageStream;
}

export interface MessageStream {
  /** Rejects when the stream fails; resolves after {@link MessageStream.stop}. */
  readonly ended: Promise<void>;
  stop(): void;
}

export interface BenchSystem {
  server(): Promise<{ start(tls: TlsMaterial, site?: Site): Promise<BenchServer> }>;
  client(): Promise<{ connect(port: number, tls: TlsMaterial, hosts?: Hosts): Promise<BenchClient> }>;
}

/** Where a server listens (by default on loopback), and the paths of its certificate files. */
export interface Site {
  readonly host: string;
  readonly files: TlsMaterial;
}

/** The addresses of a server and its client. Both default to loopback. */
export interface Hosts {
  readonly host?: string;
  readonly clientHost?: string;
}

// Every process of the rpc suite, native or not, answers the request `usage` and those of its side below.

/** The request `serve` starts servers, and returns their ports. */
export interface ServeArguments extends Site {
  readonly tls: TlsMaterial;
  readonly servers: number;
}

/** The request `connect` opens a connection for each entry of `ports`. */
export interface ConnectArguments extends Required<Hosts> {
  readonly tls: TlsMaterial;
  readonly files: TlsMaterial;
  readonly ports: readonly number[];
}

/** The request `measure` emits an event after the warm-up, and returns a `LoadResult`. */
export interface LoadJob extends Omit<LoadOptions, 'onMeasuring'> {
  readonly kind: 'unary' | 'stream' | 'transfer';
  readonly payloadBytes: number;
  readonly ratePerSecond: number | undefined;
  /** The number of messages after which a transfer ends. */
  readonly messages: number;
}
