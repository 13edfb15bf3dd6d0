import type { Clock, Logger, LoopBudget, SocketAddress } from '../../base/index.js';
import type { BufferBudget } from '../buffer-budget.js';
import type { EndpointCounters } from '../endpoint-counters.js';
import type { TcpTls } from './tls-context.js';

/** What the connections of a TCP endpoint share. */
export interface TcpContext {
  readonly address: SocketAddress;
  readonly options: TcpOptions;
  readonly tls: TcpTls;
  readonly buffers: BufferBudget;
  readonly counters: EndpointCounters;
  readonly clock: Clock;
  readonly budget: LoopBudget;
  readonly logger: Logger;
}

/** The members of `TransportOptions` that apply to TCP. */
export interface TcpOptions {
  readonly idleTimeoutMs: number;
  readonly keepAliveMs: number;
  readonly handshakeTimeoutMs: number;
  readonly connectionWindowBytes: number;
  readonly streamWindowBytes: number;
  readonly streamsMax: number;
  readonly halfOpenMax: number;
  readonly connectionsMax: number;
  readonly connectionAgeMsMax: number;
  readonly certificateCheckMs: number;
}
