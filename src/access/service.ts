import * as v from 'valibot';
import { isRecord } from '../base/index.js';
import { checkReply, defineService, serverStream, unary } from '../rpc/index.js';
import type { AccessState } from './access-control.js';

const ruleSchema = v.object({ who: v.string(), rights: v.array(v.string()) });
const fingerprintSchema = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/, 'a SHA-256 fingerprint in lower case'));
const stateSchema = v.object({
  rules: v.array(ruleSchema),
  denied: v.array(fingerprintSchema),
  digest: v.optional(v.string()),
});
const certificateSchema = v.object({
  fingerprint: fingerprintSchema,
  keyFingerprint: v.optional(fingerprintSchema),
  relatedFingerprints: v.optional(v.pipe(v.array(fingerprintSchema), v.maxLength(32), v.readonly())),
});
const deniedSchema = v.object({ ...certificateSchema.entries, note: v.pipe(v.string(), v.maxLength(1_024)) });

/**
 * A certificate on the deny list of the cluster. `note` says whose it is or why. `keyFingerprint` is missing until the directors know
 * its key, and `relatedFingerprints` are the other certificates of that key that they know.
 */
export type DeniedCertificate = v.InferOutput<typeof deniedSchema>;

const countSchema = v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(0)));
const limitSchema = v.object({ prefix: v.string(), bytesMax: countSchema, keysMax: countSchema });

/** The limits and the current usage of the metadata keys with a prefix. */
export interface KeyLimitUse {
  readonly prefix: string;
  /** Maximum size of these keys and their values, without their history. */
  readonly bytesMax?: number | undefined;
  readonly keysMax?: number | undefined;
  readonly bytes: number;
  readonly keys: number;
}

/**
 * The rules and the deny list of the cluster, as every director serves them. `watch` is for all nodes, but clients get no rules.
 * The other methods need the permission `administer`.
 */
export const AccessService = defineService('flotilla.access', {
  /**
   * Streams the current state, which is read linearizably, then the new one after each change. Messages without a state are
   * heartbeats.
   */
  watch: { ...serverStream<Record<string, never>, Partial<AccessState>>({ idempotent: true }), isWatch: true },
  rules: unary<Record<string, never>, Pick<AccessState, 'rules'>>({ idempotent: true }),
  /** Replaces the rule for `who`. Without `rights` the default rule applies again, or a more general one. */
  setRule: unary<{ readonly who: string; readonly rights?: readonly string[] | undefined }, Record<string, never>>({
    input: v.config(v.object({ who: v.string(), rights: v.optional(v.array(v.string())) }), { abortEarly: true }),
  }),
  denied: unary<Record<string, never>, { readonly certificates: readonly DeniedCertificate[] }>({ idempotent: true }),
  deny: unary<DeniedCertificate, Record<string, never>>({ input: v.config(deniedSchema, { abortEarly: true }) }),
  /** Removes all entries for the key of a certificate from the deny list. */
  readmit: unary<Omit<DeniedCertificate, 'note'>, Record<string, never>>({
    input: v.config(certificateSchema, { abortEarly: true }),
  }),
  limits: unary<Record<string, never>, { readonly limits: readonly KeyLimitUse[] }>({ idempotent: true }),
  /** Replaces the limit for the keys with a prefix. Without `bytesMax` and `keysMax` it is removed. */
  setLimit: unary<Omit<KeyLimitUse, 'bytes' | 'keys'>, Record<string, never>>({ input: limitSchema }),
});

/** Maximum interval between two messages of `watch`. */
export const ACCESS_HEARTBEAT_MS = 1_000;

/** Returns the state in a message of `watch`, if it has one. @throws RpcError `PEER_VIOLATION` */
export function decodeAccessState(message: unknown): AccessState | undefined {
  if (isRecord(message) && message.rules === undefined) return undefined;
  return checkReply(stateSchema, message, 'the director sent malformed access rules');
}
