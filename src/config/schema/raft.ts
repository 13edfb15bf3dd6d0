/** Options of the groups that Raft replicates: elections, replication, storage, batching, reads, snapshots, history. */
import * as v from 'valibot';
import { choice, duration, flag, integer, ratio, size } from './field.js';

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const GiB = 2 ** 30;
const MINUTE_MS = 60_000;

const persistenceSchema = v.strictObject({
  strategy: v.optional(
    choice(['diskFirst', 'memFirst'], {
      what: 'When a write is acknowledged. With `diskFirst` it is on the disks of a majority of the directors; with `memFirst`, which is unsafe, only in their memory.',
      larger: '`memFirst` answers sooner, but may lose acknowledged writes when directors end without warning',
    }),
    'diskFirst',
  ),
  flushPolicy: v.optional(
    choice(['immediate', 'batch'], {
      what: 'When `memFirst` writes entries to the disk. This has no effect on `diskFirst`, which always writes at once and collects entries only while the disk is busy.',
    }),
    'batch',
  ),
  flushThreshold: v.optional(
    integer(
      { min: 1, max: 1_000_000 },
      {
        what: 'With the flush policy `batch`, entries are written when this many are waiting.',
        larger: 'fewer disk writes, but more entries may be lost',
        smaller: 'more disk writes',
      },
    ),
    1_000,
  ),
  flushIntervalMs: v.optional(
    duration(
      { min: 1, max: MINUTE_MS },
      {
        what: 'With the flush policy `batch`, entries are written after this time at the latest.',
        larger: 'more entries may be lost',
        smaller: 'more disk writes',
      },
    ),
    100,
  ),
  segmentBytes: v.optional(
    size(
      { min: 64 * KiB, max: 1 * GiB },
      {
        what: 'Largest size of the files of the write-ahead log. The first one has 256 KiB, and each further one twice as much. The next file is allocated when half of the current one is used.',
        larger: 'disk space is freed later',
        smaller: 'a pause of about a millisecond for a new file comes more often',
      },
    ),
    64 * MiB,
  ),
  /** @deprecated It has no effect. */
  journal: v.optional(
    flag({
      what: 'Deprecated, and without effect: each group writes its own log. A journal that exists in the data directory is replayed at startup regardless of this option.',
    }),
    false,
  ),
});

const batchSchema = v.strictObject({
  enabled: v.optional(
    flag({
      what: 'Put several commands into one log entry.',
      smaller: 'with `false`, each command has an entry of its own, and 200 writes are 200 entries',
    }),
    true,
  ),
  commandsMax: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'Largest number of commands in one log entry. The puts that a client makes in one turn of its event loop stay together in any case, unless `raft.batch.enabled` is `false`.',
        larger: 'less work for each command, but larger steps of replication',
        smaller: 'more log entries',
      },
    ),
    512,
  ),
  bytesMax: v.optional(
    size(
      { min: 1 * KiB, max: 16 * MiB },
      {
        what: 'Largest size of the commands in one log entry. A single command may be larger.',
        larger: 'a large entry delays the next one',
        smaller: 'more log entries',
      },
    ),
    256 * KiB,
  ),
  sizeThreshold: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'While earlier entries are being replicated, new commands are collected until there are this many. An idle group never waits.',
        larger: 'larger batches under load',
        smaller: 'smaller batches, more of which are replicated at the same time',
      },
    ),
    64,
  ),
  timeThresholdMs: v.optional(
    duration(
      { min: 0, max: 1_000, zero: 'never wait' },
      {
        what: 'Longest time for which commands are collected while an earlier entry is being replicated. Many busy groups share it, so each of them waits longer.',
        larger: 'larger batches under load',
        smaller: 'smaller batches',
      },
    ),
    1,
  ),
});

const readSchema = v.strictObject({
  defaultConsistency: v.optional(
    choice(['linearizable', 'lease', 'eventual'], {
      what: 'Consistency of a metadata read that does not ask for one.',
      larger:
        '`lease` relies on clocks that drift apart by at most `raft.clockDriftMax`; `eventual` may return an old state',
    }),
    'linearizable',
  ),
  allowClientOverride: v.optional(
    flag({
      what: 'Let a read choose its own consistency.',
      smaller: 'with `false`, all reads use `raft.read.defaultConsistency`',
    }),
    true,
  ),
  sizeThreshold: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'Linearizable reads wait for the previous round of confirmations from a majority. When this many are waiting, the next round begins at once; 1 turns this batching off.',
        larger: 'fewer rounds under load',
        smaller: 'more rounds under load',
      },
    ),
    100,
  ),
  timeThresholdMs: v.optional(
    duration(
      { min: 0, max: 1_000, zero: 'never wait' },
      {
        what: 'Longest time that linearizable reads wait for the previous round. An idle group never waits.',
        larger: 'fewer rounds',
        smaller: 'a slow round delays later reads less, but there are more rounds',
      },
    ),
    10,
  ),
});

const snapshotSchema = v.strictObject({
  logBytes: v.optional(
    size(
      { min: 64 * KiB, max: 16 * GiB },
      {
        what: 'A snapshot is taken, and older log entries are removed, after this many bytes of log.',
        larger: 'restarts take longer, and the log needs more disk space and memory',
        smaller: 'more snapshots, each of which reads the whole state',
      },
    ),
    64 * MiB,
  ),
  logEntries: v.optional(
    integer(
      { min: 100, max: 100_000_000 },
      {
        what: 'A snapshot is also taken after this many log entries.',
        larger: 'restarts take longer',
        smaller: 'more snapshots',
      },
    ),
    100_000,
  ),
  keepEntries: v.optional(
    integer(
      { min: 0, max: 10_000_000 },
      {
        what: 'Number of older log entries that are kept after a snapshot, so that a director that was offline for a short time can catch up without one. They are at most 16 MiB.',
        larger: 'more memory',
        smaller: 'more transfers of snapshots',
      },
    ),
    5_000,
  ),
  chunkBytes: v.optional(
    size(
      { min: 4 * KiB, max: 1 * MiB },
      {
        what: 'Size of the chunks in which a snapshot is sent to another director. An interrupted transfer continues after the last complete chunk.',
        larger: 'fewer messages',
        smaller: 'less data is sent again after an interruption',
      },
    ),
    256 * KiB,
  ),
  bytesPerSecond: v.optional(
    size(
      { min: 64 * KiB, max: 16 * GiB, zero: 'no limit' },
      {
        what: 'Highest rate at which a director sends a snapshot.',
        larger: 'the receiving director catches up sooner',
        smaller: 'less load on the network and the sender',
      },
    ),
    0,
  ),
});

const historySchema = v.strictObject({
  autoCompact: v.optional(
    flag({
      what: 'Whether the leader compacts the history of the metadata according to the other options of this group. Give all directors the same value.',
      smaller:
        'with `false`, the history stays until a client compacts it, as Kubernetes does, or until the store is 95 % full',
    }),
    true,
  ),
  ageMs: v.optional(
    duration(
      { min: 1_000, max: 7 * 24 * 60 * MINUTE_MS },
      {
        what: 'Time for which old revisions of the metadata can be read, and for which a watch can resume after an interruption.',
        larger: 'more memory',
        smaller: 'a watcher must read everything again after a shorter interruption',
      },
    ),
    5 * MINUTE_MS,
  ),
  revisionsMax: v.optional(
    integer(
      { min: 100, max: 100_000_000 },
      {
        what: 'Largest number of old revisions that are kept.',
        larger: 'more memory',
        smaller: 'a watcher must read everything again after fewer changes',
      },
    ),
    100_000,
  ),
  bytesMax: v.optional(
    size(
      { min: 1 * MiB, max: 16 * GiB },
      {
        what: 'Largest total size of the values that are kept only for old revisions.',
        larger: 'more memory',
        smaller: 'a watcher must read everything again after fewer changes',
      },
    ),
    128 * MiB,
  ),
});

const membersSchema = v.strictObject({
  voters: v.optional(
    integer(
      { min: 1, max: 9, zero: 'only operators make voters' },
      {
        what: 'While fewer directors vote, learners that have caught up become voters by themselves. An odd number is best.',
        larger: 'more directors may fail, but writes are slower',
        smaller: 'fewer directors may fail',
      },
    ),
    0,
  ),
  replaceAfterMs: v.optional(
    duration(
      { min: 1_000, max: 7 * 24 * 60 * MINUTE_MS, zero: 'never' },
      {
        what: 'A voting director that has not answered for this long changes places with a learner that has caught up. If it returns, it is a learner. This never happens while the directors run different versions.',
        larger: 'the next failure may come before the replacement',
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
        what: 'A director starts an election when it has not heard from the leader for a random time between this value and twice this value.',
        larger: 'writes stop for longer after the leader has failed',
        smaller: 'a short stall causes an unnecessary election',
      },
    ),
    600,
  ),
  heartbeatIntervalMs: v.optional(
    duration(
      { min: 5, max: MINUTE_MS },
      {
        what: 'Interval at which the leader sends heartbeats; at most half of `raft.electionTimeoutMs`.',
        larger: 'fewer lost heartbeats cause an election',
        smaller: 'more messages when there is nothing to replicate',
      },
    ),
    150,
  ),
  heartbeatWindowMs: v.optional(
    duration(
      { min: 0, max: 100 },
      {
        what: 'How long heartbeats and the answers to them wait for those of other groups, to leave in one message. Without it, only those of the same moment do.',
        larger: 'fewer messages with many busy groups; linearizable reads take up to twice this time longer',
        smaller: 'more messages',
      },
    ),
    0,
  ),
  quietAfterMs: v.optional(
    duration(
      { min: 100, max: 60 * MINUTE_MS, zero: 'never' },
      {
        what: 'A group of yours that had nothing to do for this long is quiet: it sends no heartbeats until there is work again. Its directors still notice at once when the leader’s director fails.',
        larger: 'idle groups cost processor time for longer',
        smaller: 'more `lease` reads need a round trip',
      },
    ),
    100,
  ),
  clockDriftMax: v.optional(
    ratio(
      { min: 1, max: 2 },
      {
        what: 'Largest ratio between the speeds of two directors’ clocks. The leader’s lease, on which `lease` reads rely, is shortened by it.',
        larger: 'leases end sooner',
        smaller: '`lease` reads may return old data when clocks differ by more',
      },
    ),
    1.1,
  ),
  diskStallMs: v.optional(
    duration(
      { min: 50, max: 10 * MINUTE_MS },
      {
        what: 'A leader gives up leadership when a write to its disk takes longer than this.',
        larger: 'a faulty disk delays writes for longer',
        smaller: 'a slow disk causes unnecessary changes of the leader',
      },
    ),
    3_000,
  ),
  appendBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: 2 * MiB },
      {
        what: 'Largest size of a replication message. A single entry may be larger.',
        larger: 'fewer messages',
        smaller: 'less data is sent again after a lost connection',
      },
    ),
    256 * KiB,
  ),
  inFlightEntriesMax: v.optional(
    integer(
      { min: 1, max: 1_000_000 },
      {
        what: 'Number of entries that may be on their way to one director without an acknowledgement.',
        larger: 'higher throughput over a path with a long round-trip time',
        smaller: 'less data is sent again after a lost connection',
      },
    ),
    1_024,
  ),
  inFlightBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: 1 * GiB },
      {
        what: 'Number of bytes that may be on their way to one director without an acknowledgement; at least `raft.appendBytesMax`.',
        larger: 'higher throughput over a path with a long round-trip time',
        smaller: 'less memory',
      },
    ),
    4 * MiB,
  ),
  uncommittedBytesMax: v.optional(
    size(
      { min: 64 * KiB, max: 4 * GiB },
      {
        what: 'Total size of the commands that may wait to be committed. Further writes fail with `PROPOSALS_FULL`.',
        larger: 'more memory when a majority of the directors is slow',
        smaller: 'writes are refused sooner',
      },
    ),
    64 * MiB,
  ),
  proposeTimeoutMs: v.optional(
    duration(
      { min: 10, max: 10 * MINUTE_MS },
      {
        what: 'Time for a command or read in a Raft group when it sets no timeout itself. It includes waiting for a leader. Calls of the metadata API always set one, by default 10 seconds.',
        larger: 'the loss of a majority is reported later',
        smaller: 'reads and writes fail during an election',
      },
    ),
    10_000,
  ),
  foundingTimeoutMs: v.optional(
    duration(
      { min: 100, max: 24 * 60 * MINUTE_MS, zero: 'wait for ever' },
      {
        what: 'Time that a new director waits until it has reached all its `--peers`, or one director of `--join`.',
        larger: 'the directors need not be started at the same time',
        smaller: 'a wrong address is reported sooner',
      },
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
