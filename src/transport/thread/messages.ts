import type { MessagePort } from 'node:worker_threads';
import type { PeerIdentity, Reason, SocketAddress } from '../../base/index.js';
import type { CloseReason, TrafficClass } from '../connection.js';
import type { ConnectTarget } from '../endpoint.js';
import type { EndpointCounters } from '../endpoint-counters.js';
import type { TransportOptions } from '../quic/options.js';
import type { SchedulerOptions } from '../scheduling/options.js';
import type { TlsOptions } from '../tls/key-material.js';

/** Asks the thread for an endpoint. All its other messages travel through `port`. */
export interface ThreadStart {
  readonly data: ThreadData;
  readonly port: MessagePort;
}

/** The options of the endpoint in the thread. */
export interface ThreadData {
  readonly listen: SocketAddress;
  readonly tls: TlsOptions;
  readonly transport: TransportOptions;
  readonly scheduling: SchedulerOptions;
  /** Bytes that the connections may hold in memory, as for `BufferBudget`. */
  readonly bufferBytesMax: number;
  /** `performance.timeOrigin` of the main thread, so that both threads have the same time. */
  readonly timeOrigin: number;
}

/** What the main thread sends: all that it has done in a turn of its event loop. */
export type ToThread =
  | { readonly type: 'listen' }
  | { readonly type: 'connect'; readonly connection: number; readonly target: ConnectTarget }
  | { readonly type: 'close'; readonly connection: number; readonly code: number; readonly reason: string }
  | { readonly type: 'ticketKey'; readonly key: Uint8Array }
  | { readonly type: 'deny'; readonly fingerprints: readonly string[] }
  | { readonly type: 'end'; readonly reason: string | undefined }
  /** The handlers have read a block of received bytes. */
  | { readonly type: 'reuse'; readonly block: ArrayBuffer }
  | StreamOrder;

/** `connection` and `stream` say what it is for. */
export type StreamOrder = { readonly connection: number; readonly stream: number } & (
  | { readonly type: 'open'; readonly trafficClass: TrafficClass; readonly unidirectional: boolean }
  /** The bytes from `start` to `end` of the block, which belongs to the thread from now on. */
  | {
      readonly type: 'write';
      readonly block: ArrayBuffer;
      readonly start: number;
      readonly end: number;
      readonly fin: boolean;
    }
  | { readonly type: 'class'; readonly trafficClass: TrafficClass }
  | { readonly type: 'reset' | 'stop'; readonly code: number }
  /** The handler has got so many bytes more, or will never get them. */
  | { readonly type: 'read'; bytes: number }
  /** Both directions have ended. */
  | { readonly type: 'forget' }
);

export type FromThread =
  | {
      readonly type: 'ready';
      readonly address: SocketAddress;
      readonly identity: PeerIdentity;
      readonly segmentation: string;
    }
  | { readonly type: 'failed'; readonly code: Reason | undefined; readonly message: string }
  | { readonly type: 'log'; readonly level: LogLevel; readonly fields: object; readonly message: string }
  | ThreadTurn
  | { readonly type: 'ended' };

/** What has happened in the thread since its last message. */
export interface ThreadTurn {
  readonly type: 'turn';
  readonly events: readonly ThreadEvent[];
  /** The bytes of all `data` events. */
  readonly received: ArrayBuffer | undefined;
  /** Blocks of `write` orders that are not needed any more. */
  readonly spent: readonly ArrayBuffer[];
  /** They are left out while there is only news about bytes. The status of a busy connection brings them ten times a second. */
  readonly counters: EndpointCounters | undefined;
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** What has happened to a connection or a stream. */
export type ThreadEvent = { readonly connection: number } & (
  | { readonly type: 'accepted'; readonly state: ConnectionStatus; readonly remote: SocketAddress }
  | { readonly type: 'opened'; readonly state: ConnectionStatus; readonly remote: SocketAddress }
  | { readonly type: 'status'; readonly state: ConnectionStatus }
  | { readonly type: 'closed'; readonly reason: CloseReason }
  | { readonly type: 'stream'; readonly stream: number }
  /** The bytes from `start` to `end` of `received`. */
  | { readonly type: 'data'; readonly stream: number; readonly start: number; end: number; fin: boolean }
  | { readonly type: 'reset' | 'stopped'; readonly stream: number; readonly code: number }
  /** The transport has accepted so many bytes more of what was written. */
  | { readonly type: 'written'; readonly stream: number; readonly bytes: number }
);

/** What the main thread knows of a connection. */
export interface ConnectionStatus {
  readonly peer: PeerIdentity | undefined;
  readonly resumed: boolean;
  readonly heardMs: number;
  readonly rttMs: number;
  /** How many streams of each kind this side may have opened in all, until the peer allows more. */
  readonly bidirectionalMax: number;
  readonly unidirectionalMax: number;
}

/** The thread gets more bytes of a stream when it has no more than these left. They have to last until the next ones are there. */
export const REFILL_BYTES = 512 * 1024;

/** Copies bytes into a block of their own, which can be given to another thread. */
export function copyOf(bytes: Buffer): ArrayBuffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy.buffer;
}
