/** Options of Raft groups: elections, replication, storage, batching, reads, snapshots, history. */
import * as v from 'valibot';
import { choice, duration, flag, integer, ratio, size } from './field.js';

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const GiB = 2 ** 30;
const MINUTE_MS = 60_000;

const persistenceSchema = v.strictObject({
  strategy: v.optional(
    choice(['diskFirst', 'memFirst'], {
      what: 'When a write is acknowledged: once a majority has it on disk (`diskFirst`) or in memory (`memFirst`). `memFirst` is unsafe: crashes can lose acknowledged writes.',
    }),
    'diskFirst',
  ),
  flushPolicy: v.optional(
    choice(['immediate', 'batch'], {
      what: 'When `memFirst` flushes entries to disk. `diskFirst` always flushes immediately, and batches only while the disk is busy.',
    }),
    'batch',
  ),
  flushThreshold: v.optional(
    integer({ min: 1, max: 1_000_000 }, { what: 'With `batch`, flush when this many entries are waiting.' }),
    1_000,
  ),
  flushIntervalMs: v.optional(
    duration({ min: 1, max: MINUTE_MS }, { what: 'With `batch`, flush after this time at the latest.' }),
    100,
  ),
  segmentBytes: v.optional(
    size(
      { min: 64 * KiB, max: 1 * GiB },
      {
        what: 'Maximum size of a write-ahead log segment. Segments start at 256 KiB and double; the next is preallocated when the current one is half full.',
        larger: 'disk space is freed later',
      },
    ),
    64 * MiB,
  ),
});

const batchSchema = v.strictObject({
  enabled: v.optional(flag({ what: 'Batch several commands into one log entry.' }), true),
  commandsMax: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'Maximum number of commands per entry. Puts that a client issues in one event-loop iteration are never split.',
      },
    ),
    512,
  ),
  bytesMax: v.optional(
    size({ min: 1 * KiB, max: 16 * MiB }, { what: 'Maximum size of a batch. A single command may be larger.' }),
    256 * KiB,
  ),
  sizeThreshold: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'While earlier entries are replicating, a batch is proposed when it has this many commands. An idle group never waits.',
      },
    ),
    64,
  ),
  timeThresholdMs: v.optional(
    duration(
      { min: 0, max: 1_000, zero: 'never wait' },
      {
        what: 'Maximum time to fill a batch while earlier entries are replicating. With many busy groups, each waits longer.',
      },
    ),
    4,
  ),
});

const readSchema = v.strictObject({
  defaultConsistency: v.optional(
    choice(['linearizable', 'lease', 'eventual'], {
      what: 'Default consistency of key-value reads. `lease` relies on `raft.clockDriftMax`; `eventual` reads may be stale.',
    }),
    'linearizable',
  ),
  allowClientOverride: v.optional(
    flag({ what: 'Let a read choose its consistency. With `false`, all reads use `defaultConsistency`.' }),
    true,
  ),
  sizeThreshold: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'Linearizable reads are batched while a quorum check is in flight. This many waiting reads start the next check immediately. 1 disables batching.',
      },
    ),
    100,
  ),
  timeThresholdMs: v.optional(
    duration(
      { min: 0, max: 1_000, zero: 'never wait' },
      { what: 'Maximum time that linearizable reads wait for the previous quorum check.' },
    ),
    10,
  ),
});

const snapshotSchema = v.strictObject({
  logBytes: v.optional(
    size(
      { min: 64 * KiB, max: 16 * GiB },
      {
        what: 'Take a snapshot and truncate the log after this many log bytes.',
        larger: 'restarts are slower, and the log needs more disk space and memory',
      },
    ),
    64 * MiB,
  ),
  logEntries: v.optional(
    integer({ min: 100, max: 100_000_000 }, { what: 'Also take a snapshot after this many entries.' }),
    100_000,
  ),
  keepEntries: v.optional(
    integer(
      { min: 0, max: 10_000_000 },
      { what: 'Entries kept after a snapshot (at most 16 MiB), so that a lagging director can catch up without one.' },
    ),
    5_000,
  ),
  chunkBytes: v.optional(
    size(
      { min: 4 * KiB, max: 1 * MiB },
      { what: 'Chunk size of snapshot transfers. An interrupted transfer resumes after the last complete chunk.' },
    ),
    256 * KiB,
  ),
  bytesPerSecond: v.optional(
    size({ min: 64 * KiB, max: 16 * GiB, zero: 'no limit' }, { what: 'Rate limit for sending a snapshot.' }),
    0,
  ),
});

const historySchema = v.strictObject({
  autoCompact: v.optional(
    flag({
      what: 'Compact the key-value history by the other options of this group. With `false`, history stays until a client such as Kubernetes compacts it, or the store is 95 % full. Use the same value on all directors.',
    }),
    true,
  ),
  ageMs: v.optional(
    duration(
      { min: 1_000, max: 7 * 24 * 60 * MINUTE_MS },
      { what: 'How long old revisions stay readable, and so how long an interrupted watch can resume.' },
    ),
    5 * MINUTE_MS,
  ),
  revisionsMax: v.optional(
    integer({ min: 100, max: 100_000_000 }, { what: 'Maximum number of old revisions.' }),
    100_000,
  ),
  bytesMax: v.optional(
    size({ min: 1 * MiB, max: 16 * GiB }, { what: 'Maximum total size of values that only old revisions need.' }),
    128 * MiB,
  ),
});

const membersSchema = v.strictObject({
  voters: v.optional(
    integer(
      { min: 1, max: 9, zero: 'manual promotion' },
      {
        what: 'Target number of voters. Below it, learners that have caught up are promoted automatically. Use an odd number.',
      },
    ),
    0,
  ),
  replaceAfterMs: v.optional(
    duration(
      { min: 1_000, max: 7 * 24 * 60 * MINUTE_MS, zero: 'never' },
      {
        what: 'A voter that is unreachable for this long swaps roles with a learner that has caught up. Suspended while directors run different versions.',
        smaller: 'a director that only restarts is replaced',
      },
    ),
    0,
  ),
});

export const raftSchema = v.strictObject({
  electionTimeoutMs: v.optional(
    duration(
      { min: 50, max: 10 * MINUTE_MS },
      {
        what: 'A follower starts an election after a random 1 to 2 times this value without contact from the leader.',
        larger: 'writes pause for longer when the leader fails',
        smaller: 'short stalls cause elections',
      },
    ),
    600,
  ),
  heartbeatIntervalMs: v.optional(
    duration(
      { min: 5, max: MINUTE_MS },
      { what: 'Interval between leader heartbeats; at most half of `electionTimeoutMs`.' },
    ),
    150,
  ),
  heartbeatWindowMs: v.optional(
    duration(
      { min: 0, max: 100 },
      {
        what: 'How long heartbeats and their replies wait to be coalesced with those of other groups.',
        larger: 'many busy groups send fewer messages, but linearizable reads take up to twice this time longer',
      },
    ),
    0,
  ),
  quietAfterMs: v.optional(
    duration(
      { min: 100, max: 60 * MINUTE_MS, zero: 'never' },
      {
        what: 'Idle time after which a custom Raft group is quiesced: it sends no heartbeats until there is work. A failed leader is still detected.',
        smaller: 'more `lease` reads need a round trip',
      },
    ),
    100,
  ),
  clockDriftMax: v.optional(
    ratio(
      { min: 1, max: 2 },
      {
        what: 'Maximum ratio between the clock rates of two directors. The leader lease is shortened by this factor. With more drift, `lease` reads may be stale.',
      },
    ),
    1.1,
  ),
  diskStallMs: v.optional(
    duration(
      { min: 50, max: 10 * MINUTE_MS },
      { what: 'The leader steps down when a write waits and its disk completes no flush for this long.' },
    ),
    3_000,
  ),
  appendBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: 2 * MiB },
      { what: 'Maximum size of a replication message. A single entry may be larger.' },
    ),
    256 * KiB,
  ),
  inFlightEntriesMax: v.optional(
    integer(
      { min: 1, max: 1_000_000 },
      { what: 'Maximum number of unacknowledged entries per follower. Raise it on high-latency links.' },
    ),
    1_024,
  ),
  inFlightBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: 1 * GiB },
      { what: 'Maximum unacknowledged bytes per follower; at least `appendBytesMax`. Raise it on high-latency links.' },
    ),
    4 * MiB,
  ),
  uncommittedBytesMax: v.optional(
    size(
      { min: 64 * KiB, max: 4 * GiB },
      { what: 'Maximum total size of uncommitted commands. Further writes fail with `PROPOSALS_FULL`.' },
    ),
    64 * MiB,
  ),
  proposeTimeoutMs: v.optional(
    duration(
      { min: 10, max: 10 * MINUTE_MS },
      {
        what: 'Default timeout of a command or read in a Raft group, including the wait for a leader. Key-value calls set their own, by default 10 s.',
      },
    ),
    10_000,
  ),
  foundingTimeoutMs: v.optional(
    duration(
      { min: 100, max: 24 * 60 * MINUTE_MS, zero: 'no timeout' },
      { what: 'Bootstrap timeout: how long a new director waits to reach all `--peers`, or one `--join` address.' },
    ),
    0,
  ),
  persistence: v.optional(persistenceSchema, {}),
  batch: v.optional(batchSchema, {}),
  read: v.optional(readSchema, {}),
  snapshot: v.optional(snapshotSchema, {}),
  history: v.optional(historySchema, {}),
  members: v.optional(membersSchema, {}),
});

export type RaftSettings = v.InferOutput<typeof raftSchema>;
