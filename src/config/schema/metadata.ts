/** Options of the metadata store, which directors keep in memory. */
import * as v from 'valibot';
import { duration, integer, size, sizeOr } from './field.js';

const KiB = 1024;
const MiB = 1024 * KiB;

const etcdSchema = v.strictObject({
  requestBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: 3 * MiB },
      {
        what: "Maximum size of a write request, like etcd's `--max-request-bytes`. A single value is limited to 2,000 KiB.",
        smaller: 'Kubernetes may be unable to store a full ConfigMap, which needs about 1.1 MiB',
      },
    ),
    1536 * KiB,
  ),
  txnOpsMax: v.optional(
    integer(
      { min: 1, max: 16_384 },
      {
        what: "Maximum number of comparisons in a transaction, and of operations per branch, like etcd's `--max-txn-ops`. A request is also limited to 50,000 protobuf fields (12,500 plain puts).",
        larger: 'one request can block the directors for longer',
      },
    ),
    128,
  ),
  progressIntervalMs: v.optional(
    duration(
      { min: 100, max: 3_600_000 },
      {
        what: "Interval between notifications to idle watches that set `progress_notify`, like etcd's `--watch-progress-notify-interval`. Keep it below half of `raft.history.ageMs`, so that a watch can resume before its revision is compacted.",
      },
    ),
    5_000,
  ),
});

export const metadataSchema = v.strictObject({
  jobBytesMax: v.optional(
    sizeOr(
      ['auto'],
      { min: MiB, max: 640 * MiB },
      {
        what: 'Quota of durable jobs, with their inputs and results. `auto` is 480 MiB, but at most 25 % of `memoryBytesMax` and 15 % of the heap limit.',
      },
    ),
    'auto',
  ),
  memoryBytesMax: v.optional(
    sizeOr(
      ['auto'],
      { min: 16 * MiB, max: 1024 * 1024 * MiB },
      {
        what: 'Memory for keys, values and their history. When the leader reaches it, writes fail with `KV_FULL`; deletes, leases and worker registration still work. `auto` is 50 % of the memory of the machine or container. The process needs about 25 % more, plus 150 MiB. Use the same value on all directors.',
      },
    ),
    'auto',
  ),
  etcd: v.optional(etcdSchema, {}),
});

export type MetadataSettings = v.InferOutput<typeof metadataSchema>;
