/** Options of the metadata, which directors keep in memory. */
import * as v from 'valibot';
import { duration, integer, size, sizeOr } from './field.js';

const KiB = 1024;
const MiB = 1024 * KiB;

const etcdSchema = v.strictObject({
  requestBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: 3 * MiB },
      {
        what: "Maximum size of a write request of an etcd client, like etcd's `--max-request-bytes`. A single value has at most 2,000 KiB.",
        larger: 'other writes wait longer behind a large one',
        smaller: 'Kubernetes cannot store a full ConfigMap with less than about 1.1 MiB',
      },
    ),
    1536 * KiB,
  ),
  txnOpsMax: v.optional(
    integer(
      { min: 1, max: 16_384 },
      {
        what: "Maximum number of comparisons in a transaction of an etcd client, and of operations in each branch, like etcd's `--max-txn-ops`. A request has at most 50,000 protobuf fields, which is 12,500 plain puts.",
        larger: 'a single request can block the directors for longer',
        smaller: 'clients must split their transactions',
      },
    ),
    128,
  ),
  progressIntervalMs: v.optional(
    duration(
      { min: 100, max: 3_600_000 },
      {
        what: "Interval of progress notifications for idle watches that set `progress_notify`, like etcd's `--watch-progress-notify-interval`. Keep it below half of `raft.history.ageMs`.",
        larger: 'an idle watch may find its last revision compacted when it reconnects',
        smaller: 'more messages',
      },
    ),
    5_000,
  ),
});

export const metadataSchema = v.strictObject({
  memoryBytesMax: v.optional(
    sizeOr(
      ['auto'],
      { min: 16 * MiB, max: 1024 * 1024 * MiB },
      {
        what: 'Memory that keys, values and their history may take at a director. When the leader has used it up, it refuses writes with `KV_FULL`; deletions, leases and the registration of workers go on. `auto` is half of the memory of the machine, or of its container. The process needs about a quarter more, and 150 MiB. Give all directors the same value.',
        larger: 'more keys, but the system may end the process when it has no memory left',
        smaller: 'fewer keys',
      },
    ),
    'auto',
  ),
  etcd: v.optional(etcdSchema, {}),
});

export type MetadataSettings = v.InferOutput<typeof metadataSchema>;
