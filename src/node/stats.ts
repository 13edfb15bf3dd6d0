import * as v from 'valibot';
import { checkReply } from '../rpc/index.js';

export const numberSchema = v.pipe(v.number(), v.finite(), v.minValue(0));
export const latencySchema = v.object({ count: numberSchema, p50Ms: numberSchema, p99Ms: numberSchema });

const classSchema = v.object({
  /** Number of calls whose handler has not finished. */
  inFlight: numberSchema,
  /** Number of calls since the node started. */
  started: numberSchema,
  /** Number of calls since the node started that were answered with an error. */
  failed: numberSchema,
  /** Duration of unary handlers since the node started. */
  handlerMs: latencySchema,
  /** Duration of unary handlers over the last 10 to 20 seconds, or longer if statistics are requested less often. */
  recentHandlerMs: latencySchema,
});

export const statsSchema = v.object({
  id: v.pipe(v.string(), v.maxLength(64)),
  role: v.picklist(['director', 'worker']),
  uptimeMs: numberSchema,
  isDraining: v.boolean(),
  connections: numberSchema,
  /** Number of calls of all classes whose handler has not finished. */
  inFlight: numberSchema,
  calls: v.object({ control: classSchema, data: classSchema, bulk: classSchema }),
  /** Event-loop delay over a window of about 10 seconds. Missing from the first report. */
  loopDelayMs: v.optional(v.object({ p50Ms: numberSchema, p99Ms: numberSchema, maxMs: numberSchema })),
});

/** Statistics about the calls that a node serves. `flotilla top` shows them. */
export type NodeStats = v.InferOutput<typeof statsSchema>;
export type ClassStats = NodeStats['calls']['data'];

/**
 * A node's data and bulk calls together. Control calls, such as those that fetch these statistics, are excluded. `latency`
 * is that of the class with more recent calls, and is missing if there are none.
 */
export function userCalls({ calls: { data, bulk } }: NodeStats) {
  const { count, p50Ms, p99Ms } = (bulk.recentHandlerMs.count > data.recentHandlerMs.count ? bulk : data)
    .recentHandlerMs;
  return {
    inFlight: data.inFlight + bulk.inFlight,
    started: data.started + bulk.started,
    failed: data.failed + bulk.failed,
    latency: count === 0 ? undefined : { p50Ms, p99Ms },
  };
}

/** Validates the statistics that a node sent. @throws RpcError `PEER_VIOLATION` */
export function decodeNodeStats(reply: unknown): NodeStats {
  return checkReply(statsSchema, reply, 'the node sent malformed statistics');
}
