import * as v from 'valibot';
import { ISSUER_SUBJECT_CHARS_MAX, LIMITS, RPC_CODES } from '../base/index.js';
import { checkReply } from '../rpc/index.js';
import { latencySchema, numberSchema as number, statsSchema } from './stats.js';

const id = v.pipe(v.string(), v.maxLength(64));
const column = v.pipe(v.array(number), v.maxLength(240), v.readonly());

const historySchema = v.object({
  /** The time between two values of a column. */
  stepMs: v.pipe(number, v.minValue(1)),
  /** The age of the latest values. */
  ageMs: number,
  /** Calls that began within each step, by class. */
  control: column,
  data: column,
  bulk: column,
  /** Calls of the classes `data` and `bulk` that failed within each step. */
  failed: column,
  /** Handler times of the same calls. */
  p50Ms: column,
  p99Ms: column,
  /** Event-loop utilization in each step, from 0 to 1. */
  load: column,
  /** The maximum event-loop delay. */
  delayMs: column,
  /** Bytes that the node sent and received within each step, by class. */
  controlBytes: column,
  dataBytes: column,
  bulkBytes: column,
});

const bucketsSchema = v.pipe(v.array(number), v.maxLength(256), v.readonly());

const method = v.pipe(v.string(), v.maxLength(255));

const methodSchema = v.object({
  method,
  failed: number,
  /** Handler times of both successful and failed calls, as pairs of a bucket and its count. */
  buckets: bucketsSchema,
});

const code = v.picklist(RPC_CODES);

/** See `RecentOutcomes`. Times are in milliseconds since the epoch. */
const recentCallsSchema = v.object({
  method,
  /** Includes the faults and the open streams. */
  calls: number,
  /** Shortly after the last call that was served; 0 if there was none. */
  servedAtMs: number,
  faults: v.optional(
    v.object({
      codes: v.pipe(v.array(v.object({ code, count: number })), v.maxLength(RPC_CODES.length), v.readonly()),
      sinceMs: number,
      /** See `Fault`. */
      latest: v.object({
        code,
        atMs: number,
        message: v.optional(v.pipe(v.string(), v.maxLength(LIMITS.faultMessageCharsMax))),
        failureId: v.optional(id),
      }),
    }),
  ),
});

const explanation = v.pipe(v.string(), v.maxLength(4_096));

const transportSchema = v.object({
  engine: v.optional(id),
  whyNoQuic: v.optional(explanation),
  whyNoTcp: v.optional(explanation),
  tcpConnections: number,
  tcpPeers: v.pipe(v.array(id), v.maxLength(64), v.readonly()),
});

const issuerExpirySchema = v.object({
  kind: v.picklist(['root', 'intermediate']),
  subject: v.pipe(v.string(), v.maxLength(ISSUER_SUBJECT_CHARS_MAX)),
  notAfterMs: v.number(),
});

const activitySchema = v.object({
  stats: statsSchema,
  /** Differs after each start of the node. */
  startedWallMs: number,
  certificateNotAfterMs: v.optional(v.number()),
  /** See `IssuerExpiry`. */
  issuerExpiry: v.optional(issuerExpirySchema),
  /** See `TransportStatus`. */
  transport: v.optional(transportSchema),
  history: historySchema,
  /** The methods called in the last few minutes. */
  methods: v.pipe(v.array(methodSchema), v.maxLength(2_048), v.readonly()),
  recentCalls: v.optional(v.pipe(v.array(recentCallsSchema), v.maxLength(2_048), v.readonly())),
  /** Latencies of a director's Raft groups in the last few minutes, by group and kind of work. */
  groups: v.pipe(
    v.array(v.object({ group: v.pipe(v.string(), v.maxLength(255)), work: id, durations: latencySchema })),
    v.maxLength(1_024),
    v.readonly(),
  ),
  /** Round-trip times to other nodes, and the number of consecutive direct probes that each has missed. */
  paths: v.pipe(
    v.array(v.object({ to: id, roundTripMs: v.optional(number), missed: number })),
    v.maxLength(256),
    v.readonly(),
  ),
});

/** A node's activity over the last hour, as shown by the dashboard. */
export type NodeActivity = v.InferOutput<typeof activitySchema>;
export type NodeHistory = NodeActivity['history'];
export type NodePath = NodeActivity['paths'][number];
export type NodeTransport = v.InferOutput<typeof transportSchema>;
export type RecentCalls = v.InferOutput<typeof recentCallsSchema>;

/** How long a fault counts after its method has begun to serve calls again. */
export const FAULT_WINDOW_MS = 60_000;
/** A smaller share of faults among a method's recent calls is no problem. The alert `FlotillaCallsFail` uses the same share. */
export const FAULT_SHARE_MIN = 0.05;

/** Validates a node's activity report. @throws RpcError `PEER_VIOLATION` */
export function decodeNodeActivity(reply: unknown): NodeActivity {
  return checkReply(activitySchema, reply, 'the node sent a malformed activity');
}
