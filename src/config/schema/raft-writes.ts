/** Options of writes to Raft groups: how they are stored, and how commands are collected into log entries. */
import * as v from 'valibot';
import { choice, duration, flag, integer, size } from './field.js';

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const GiB = 2 ** 30;
const MINUTE_MS = 60_000;

export const persistenceSchema = v.strictObject({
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

export const batchSchema = v.strictObject({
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
