/** Describes the calls of a workload as data, which the caller and the handler both follow. */
import type { MethodKind } from '../../../src/index.js';
import type { SourceKind } from './sources.js';

/** Calls that are in flight together. `Workload.play` has the order of events. */
export interface Round {
  readonly calls: readonly CallPlan[];
  /** Whether the worker drains during the round, and a new one replaces it. */
  readonly drains?: boolean;
  /** The state in which all calls begin. Such a round has no paused readers and no drain. */
  readonly state?: CallState;
}

export interface CallPlan {
  /** Unique within its round. It also determines the payload. */
  readonly id: string;
  readonly kind: MethodKind;
  readonly request: Flow;
  readonly reply: Flow;
  /** Whether the method has a concurrency limit. */
  readonly isLimited?: boolean;
  /** The caller cancels once it has sent and received this many bytes in total, or while a reader is paused. */
  readonly cancel?: { readonly afterBytes: number } | 'while paused';
}

/** The messages of one direction of a call, and how they are produced and read. */
export interface Flow {
  readonly messages: number;
  readonly messageBytes: number;
  /** Replaces the default producer. A source may split or join messages, and its flow has no delays or pauses. */
  readonly source?: SourceKind;
  /** The producer's delay after each message. */
  readonly produceDelayMs?: number;
  /** The reader's delay after each message. */
  readonly readDelayMs?: number;
  /** The reader pauses after this many messages. At least 1 for replies, because only reading starts a call. */
  readonly pauseAfter?: number;
}

export type Direction = 'request' | 'reply';
export type CallState = (typeof CALL_STATES)[number];

export const CALL_STATES = ['cold', 'idle', 'queued', 'intercepted'] as const;
export const DIRECTIONS: readonly Direction[] = ['request', 'reply'];
export const KiB = 2 ** 10;
export const MiB = 2 ** 20;
/** The default of `rpc.messageBytesMax`, less the encoding of a buffer. */
export const MESSAGE_BYTES_MAX = 4 * MiB - 5;

export function pauses(flow: Flow): boolean {
  return flow.pauseAfter !== undefined;
}

export function sizeBytes(flow: Flow): number {
  return flow.messages * flow.messageBytes;
}
