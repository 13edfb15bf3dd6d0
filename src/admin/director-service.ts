import * as v from 'valibot';
import { nodeIdSchema } from '../registry/index.js';
import { checkReply, defineService, serverStream, unary } from '../rpc/index.js';
import type { Reach } from './reach.js';

const dataIdSchema = v.pipe(v.string(), v.minLength(8), v.maxLength(64));
const addressSchema = v.pipe(v.string(), v.minLength(3), v.maxLength(300));
const groupIdSchema = v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(65_535));
const PEERS_MAX = 64;

/** What a bootstrapping director sends to each of its `--peers`. */
const introductionSchema = v.object({
  node: nodeIdSchema,
  /** Random id of its data directory. */
  dataId: dataIdSchema,
  /** The ids of all directors of the new cluster, sorted. */
  peers: v.config(v.pipe(v.array(nodeIdSchema), v.minLength(1), v.maxLength(PEERS_MAX)), { abortEarly: true }),
  /** Checksum of the backup that the cluster is restored from; empty for none. */
  initial: v.pipe(v.string(), v.maxLength(64)),
});

/** The directors that bootstrapped a cluster, each with the id of its data directory. */
const foundersSchema = v.record(v.string(), dataIdSchema);

const introductionReplySchema = v.variant('state', [
  /** The director is waiting for its peers, too. */
  v.object({ state: v.literal('founding'), ...introductionSchema.entries }),
  /** The director belongs to a cluster, which these directors bootstrapped. */
  v.object({ state: v.literal('member'), founders: foundersSchema }),
]);

/** A director that was added to a cluster asks for its memberships. */
const admissionSchema = v.object({
  node: nodeIdSchema,
  dataId: dataIdSchema,
  /** Where the director listens. */
  address: addressSchema,
  /**
   * Restricts the request to this user-defined group, for a director that is already running. Default: all groups of
   * the receiving director.
   */
  group: v.optional(groupIdSchema),
});

const admissionReplySchema = v.object({
  clusterId: v.pipe(v.string(), v.minLength(8), v.maxLength(64)),
  /** The member id of the director in each group, by group id. */
  members: v.record(v.string(), v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
  /** The addresses of the directors, by node id. */
  addresses: v.record(v.string(), addressSchema),
});

const changeSchema = v.object({
  /**
   * `add` adds a learner, `promote` makes it a voter once it has caught up, `transfer` makes a voter the leader.
   * `checkLeave` and `checkDisconnect` change nothing: they ask whether a group can do without a voter.
   */
  action: v.picklist(['add', 'promote', 'demote', 'remove', 'transfer', 'checkLeave', 'checkDisconnect']),
  node: nodeIdSchema,
  /** The address at which the added director will listen, if known. */
  address: v.optional(addressSchema),
  /** Changes the members of this group only. Default: all groups. */
  group: v.optional(groupIdSchema),
  /** Another director has forwarded the request, so only the leader may answer it. */
  isForwarded: v.optional(v.boolean()),
  /** The node that requested the change, according to the forwarding director. */
  askedBy: v.optional(nodeIdSchema),
});

const changeReplySchema = v.object({
  groups: v.array(
    v.object({
      group: v.number(),
      leader: v.optional(v.string()),
      index: v.optional(v.number()),
      /** Why there was nothing to change, for example because the same request was made before. */
      unchanged: v.optional(v.string()),
    }),
  ),
});

export type Introduction = v.InferOutput<typeof introductionSchema>;
export type IntroductionReply = v.InferOutput<typeof introductionReplySchema>;
export type AdmissionRequest = v.InferOutput<typeof admissionSchema>;
export type AdmissionReply = v.InferOutput<typeof admissionReplySchema>;
export type MembershipAction = v.InferOutput<typeof changeSchema>['action'];
export type MembershipRequest = v.InferOutput<typeof changeSchema>;
export type MembershipReply = v.InferOutput<typeof changeReplySchema>;

/**
 * Director membership and administration. `introduce` and `admit` are for directors. The other methods are for
 * directors and for clients with the `administer` permission. Anyone else gets `FORBIDDEN`.
 */
export const DirectorService = defineService('flotilla.director', {
  introduce: unary<Introduction, IntroductionReply>({ input: introductionSchema, idempotent: false }),
  admit: unary<AdmissionRequest, AdmissionReply>({ input: admissionSchema }),
  changeMembers: unary<MembershipRequest, MembershipReply>({ input: changeSchema }),
  /** Starts rotating the key that encrypts gossip datagrams. */
  rotateGossipKeys: unary<Record<string, never>, { readonly version: number }>(),
  /** The run-time overrides, by option name. */
  tuning: unary<Record<string, never>, { readonly changes: Readonly<Record<string, unknown>> }>({ idempotent: true }),
  /** Changes options of all directors at run time. `null` resets one. */
  tune: unary<{ readonly changes: Readonly<Record<string, unknown>> }, Record<string, never>>({
    input: v.object({
      changes: v.config(v.record(v.string(), v.union([v.number(), v.string(), v.boolean(), v.null()])), {
        abortEarly: true,
      }),
    }),
  }),
  /** Which members the director reaches in each traffic class. */
  reach: unary<{ readonly sample?: boolean }, { readonly reaches: readonly Reach[] }>({ idempotent: true }),
  /** Replaces the keys that encrypt session tickets. */
  rotateTicketKeys: unary<Record<string, never>, Record<string, never>>(),
  /** The user metadata at one revision, read linearizably: a header, followed by the chunks of a snapshot. */
  backup: serverStream<Record<string, never>, Uint8Array>(),
});

/** @throws RpcError `PEER_VIOLATION` */
export function decodeIntroductionReply(reply: unknown): IntroductionReply {
  return checkReply(introductionReplySchema, reply, 'the director sent a malformed introduction');
}

/** @throws RpcError `PEER_VIOLATION` */
export function decodeAdmissionReply(reply: unknown): AdmissionReply {
  return checkReply(admissionReplySchema, reply, 'the director sent a malformed admission');
}

/** @throws RpcError `PEER_VIOLATION` */
export function decodeMembershipReply(reply: unknown): MembershipReply {
  return checkReply(changeReplySchema, reply, 'the director sent a malformed membership reply');
}
