import type { NodeId, SocketAddress } from '../base/index.js';

/** Identifies one process of one worker. */
export interface WorkerKey {
  readonly id: NodeId;
  /**
   * Random for every start of the process, so that an old process cannot renew or remove the record of the next one.
   */
  readonly instance: string;
  /**
   * The id in the certificate that the worker presented to the director. It is the worker's own id, or a prefix of it
   * when several workers share the certificate. A stored record may lack it.
   */
  readonly certificate?: NodeId | undefined;
}

/** A `draining` worker finishes its calls and accepts no new ones. */
export type WorkerState = 'active' | 'draining';

/** A method that a worker serves. */
export interface WorkerMethod {
  /** `service.method`. */
  readonly name: string;
  readonly kind: 'unary' | 'serverStream' | 'clientStream' | 'bidiStream';
  readonly idempotent: boolean;
  /** The worker's number of slots for the method; missing without a limit. */
  readonly concurrency?: number;
  /** The method's own option, if it has one. */
  readonly loadShedding?: boolean;
  /** The method's own option, if it has one. */
  readonly shared?: boolean;
  /** The method's own option, if it has one. */
  readonly queueTimeoutMs?: number;
  /** The method's own option, if it has one. */
  readonly bufferBytesMax?: number;
  /** Set if `name` is one of the method's `earlierNames`. */
  readonly currentName?: string;
  /** Set for the methods of an actor type. */
  readonly isActor?: boolean;
}

/** The definition with which a method is called by its name alone. */
export function advertisedDefinition({
  kind,
  idempotent,
  loadShedding,
  queueTimeoutMs,
  bufferBytesMax,
}: WorkerMethod): Omit<WorkerMethod, 'name' | 'concurrency'> {
  return {
    kind,
    idempotent,
    ...(loadShedding !== undefined && { loadShedding }),
    ...(queueTimeoutMs !== undefined && { queueTimeoutMs }),
    ...(bufferBytesMax !== undefined && { bufferBytesMax }),
  };
}

/** A worker's description of itself. */
export interface WorkerRegistration extends WorkerKey {
  /**
   * Where clients reach the worker. A director replaces a wildcard address by the one that the worker connects from.
   */
  readonly address: SocketAddress;
  /** UDP port of its bulk endpoint on the same host, when it has one. */
  readonly bulkPort: number | undefined;
  readonly tags: Readonly<Record<string, string>>;
  readonly methods: readonly WorkerMethod[];
  /** The version of Flotilla that the worker runs. The wire protocol does not require it, and a stored record may lack it. */
  readonly version?: string | undefined;
  /** Why the worker takes no new work for now; missing while it is ready. */
  readonly unready?: string | undefined;
}

export interface WorkerRecord extends WorkerRegistration {
  readonly state: WorkerState;
  /** How long its lease lasts without a renewal, in milliseconds. */
  readonly leaseMs: number;
  /** The registry's revision at which this record changed last. */
  readonly revision: number;
}

/** A worker whose lease has expired. It may still be running. */
export interface LapsedWorker {
  /** Its last record. */
  readonly worker: WorkerRecord;
  /** Time since the expiry. */
  readonly agoMs: number;
}

export interface RegistrySnapshot {
  readonly epoch: string;
  readonly revision: number;
  readonly workers: readonly WorkerRecord[];
}

/**
 * How many calls a worker should get compared with others, according to its tag `weight`: 4 means four times as many as
 * 1. Without a valid tag it is 1. `checkWorkerTags` reports an invalid tag when the worker starts.
 */
export function workerWeight(tags: Readonly<Record<string, string>>): number {
  return (Object.hasOwn(tags, WEIGHT_TAG) ? readWeight(tags[WEIGHT_TAG] as string) : undefined) ?? 1;
}

export function readWeight(text: string): number | undefined {
  const weight = /^\d{1,9}(?:\.\d{1,9})?$/.test(text) ? Number(text) : Number.NaN;
  return weight >= WEIGHT_MIN && weight <= WEIGHT_MAX ? weight : undefined;
}

/**
 * Why a registration has ended: `deregistered` when the worker left, `expired` when its lease ran out, `replaced` when
 * another worker registered with the same address. See `server/registration-end.ts`.
 */
export type RemovalCause = 'deregistered' | 'expired' | 'replaced';

export type RegistryChange =
  | { readonly type: 'put'; readonly revision: number; readonly worker: WorkerRecord }
  | {
      readonly type: 'removed';
      readonly revision: number;
      readonly id: NodeId;
      readonly instance: string;
      readonly cause: RemovalCause;
    };
export const WEIGHT_TAG = 'weight';
export const WEIGHT_MIN = 0.01;
export const WEIGHT_MAX = 1_000;
