import { FlotillaError, isRecord, LIMITS, type NodeId, type SocketAddress, typeOf } from '../base/index.js';

/** Identifies one process of one worker. */
export interface WorkerKey {
  readonly id: NodeId;
  /**
   * Random for every start of the process, so that an old process cannot renew or remove the record of the next one.
   */
  readonly instance: string;
  /**
   * The id in the certificate that the worker presented to the director. It is the worker's own id, or a prefix of it
   * when several workers share the certificate. Missing in records that an older director has written.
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
  /** The method's own option, if it has one. Directors before 0.6.0 drop it. */
  readonly loadShedding?: boolean;
}

/** The definition with which a method is called by its name alone. */
export function advertisedDefinition({
  kind,
  idempotent,
  loadShedding,
}: WorkerMethod): Omit<WorkerMethod, 'name' | 'concurrency'> {
  return loadShedding === undefined ? { kind, idempotent } : { kind, idempotent, loadShedding };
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
  /** The version of Flotilla that the worker runs; missing for workers before 0.2.0. */
  readonly version?: string | undefined;
  /** Why the worker takes no new work for now; missing while it is ready. Directors before 0.5.0 drop it. */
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

/** Rejects at startup what a director would reject or drop. @throws FlotillaError `OPTION_INVALID` */
export function checkWorkerTags(tags: Readonly<Record<string, string>>): void {
  const invalid = (what: string): FlotillaError => new FlotillaError('OPTION_INVALID', what);
  if (!isRecord(tags) || typeOf(tags) === 'Map') throw invalid("option tags is not an object such as { zone: 'a' }");
  const entries = Object.entries(tags);
  if (entries.length > LIMITS.workerTagsMax)
    throw invalid(`there are ${entries.length} tags; at most ${LIMITS.workerTagsMax} are allowed`);
  for (const [name, value] of entries) {
    if (name === '' || name.length > LIMITS.tagNameCharsMax) {
      throw invalid(`the name of a tag has ${name.length} characters; allowed: 1..${LIMITS.tagNameCharsMax}`);
    }
    if (typeof value !== 'string') throw invalid(`tag ${name} is of type ${typeof value}; allowed: a string`);
    if (value.length > LIMITS.tagValueCharsMax) {
      throw invalid(`tag ${name} has ${value.length} characters; at most ${LIMITS.tagValueCharsMax} are allowed`);
    }
  }
  checkWeight(tags);
}

function checkWeight(tags: Readonly<Record<string, string>>): void {
  const text = Object.hasOwn(tags, WEIGHT_TAG) ? tags[WEIGHT_TAG] : undefined;
  if (text === undefined || readWeight(text) !== undefined) return;
  const allowed = `a number from ${WEIGHT_MIN} to ${WEIGHT_MAX}`;
  throw new FlotillaError('OPTION_INVALID', `tag weight is ${JSON.stringify(text)}; allowed: ${allowed}`);
}

/** Describes the tags that are valid, but will not have the effect that their author most likely wants. */
export function tagWarnings(tags: Readonly<Record<string, string>>): string[] {
  return Object.entries(tags).flatMap(([key, value]) => {
    const tag = `tag ${JSON.stringify(key)}`;
    const meant = key.trim().toLowerCase();
    if (key !== meant && [WEIGHT_TAG, 'zone'].includes(meant))
      return `${tag} has no effect on balancing; did you mean ${meant}?`;
    if (['__proto__', 'constructor', 'prototype'].includes(key))
      return `directors drop the ${tag}; choose another name`;
    if (!/^[\w./:@+*-]+$/.test(key)) return `no filter can name the ${tag}; use letters, digits and . _ - / : @ + *`;
    if (value !== value.trim()) return `the value of ${tag} starts or ends with a space, which filters do not ignore`;
    return /,\s*[\w./-]+=/.test(value) ? `the value of ${tag} looks like several tags; give each its own key` : [];
  });
}

function readWeight(text: string): number | undefined {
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
const WEIGHT_TAG = 'weight';
const WEIGHT_MIN = 0.01;
const WEIGHT_MAX = 1_000;
