import { type ChildProcess, spawn } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as v from 'valibot';
import type { BackupStatus } from '../../admin/index.js';
import { type Clock, FlotillaError, type Logger, messageOf, type NodeId, retryTransient } from '../../base/index.js';
import type { BackupSettings } from '../../config/index.js';
import {
  type Comparison,
  jsonPut,
  type KeyValue,
  type MetadataStore,
  RESERVED_PREFIX,
  readJson,
  singleKey,
  WatchedRecords,
} from '../../metadata/index.js';
import { RecurringTask } from '../recurring-task.js';
import { BackupFolder, type StoredBackup } from './backup-folder.js';

export interface ScheduledBackupsDependencies {
  /** This director. */
  readonly node: NodeId;
  readonly clusterId: string;
  readonly settings: BackupSettings;
  /** The data directory of the director; `undefined` for in-memory storage. */
  readonly dataDir: string | undefined;
  readonly backup: () => AsyncIterable<Uint8Array>;
  readonly metadata: Pick<MetadataStore, 'execute' | 'machine' | 'watch'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Takes scheduled backups. All directors with the option read the time of the last backup from the metadata, and one of
 * them takes the next. The previous director is preferred, so that its folder holds all backups, unless it has failed
 * or is gone.
 */
export class ScheduledBackups {
  private readonly deps: ScheduledBackupsDependencies;
  private readonly watched: WatchedRecords<BackupRecord>;
  private readonly task: RecurringTask;
  private readonly folder: BackupFolder;
  private readonly intervalMs: number;
  private readonly ending = new AbortController();
  /** When this director last saw the records change. */
  private changedMs: number;

  constructor(deps: ScheduledBackupsDependencies) {
    const { clusterId, settings, dataDir, metadata, clock, logger } = deps;
    this.deps = deps;
    this.changedMs = clock.nowMs();
    const { folder, command, intervalMs, keepCount, keepMs } = settings;
    this.intervalMs = intervalMs;
    const path = folder === '' ? join(dataDir ?? tmpdir(), 'outgoing-backups') : folder;
    this.folder = new BackupFolder({ path, clusterId, keepCount, keepMs, clock });
    this.task = new RecurringTask({
      shouldRun: () => folder !== '' || command !== '',
      work: () => this.backUpWhenDue(),
      whenFailed: 'no backup yet',
      clock,
      logger,
    });
    this.watched = new WatchedRecords(metadata, BACKUP_PREFIX, decodeRecord, () => {
      this.changedMs = clock.nowMs();
      this.task.trigger();
    });
    this.task.trigger();
  }

  /** The outcome of the latest attempts on any director; `undefined` before the first one. */
  get status(): BackupStatus | undefined {
    return this.watched.records.get(OUTCOME)?.outcome;
  }

  close(): void {
    this.ending.abort();
    this.task.close();
    this.watched.close();
  }

  private async backUpWhenDue(): Promise<number> {
    const { node, clock } = this.deps;
    const by = this.watched.records.get(LOCK)?.by;
    const silentMs = clock.nowMs() - this.changedMs;
    if (by !== undefined && by !== node && silentMs < LOCK_TTL_MS) return LOCK_TTL_MS - silentMs;
    const waitMs = this.untilDueMs();
    if (waitMs > 0) return waitMs;
    if (await this.acquireLock(this.unchanged())) await this.backUp();
    return RECHECK_MS;
  }

  private untilDueMs(): number {
    const { node, clock } = this.deps;
    const { intervalMs } = this;
    const { last, failure } = this.status ?? {};
    if (failure === undefined && last === undefined) return 0;
    const pauseMs = Math.min(intervalMs, RETRY_DELAY_MS);
    const dueMs = failure === undefined ? (last?.atMs ?? 0) + intervalMs : failure.atMs + pauseMs;
    // After a failure, another director tries first.
    const isFirst = failure === undefined ? last?.director === node : failure.director !== node;
    const waitMs = dueMs - clock.wallMs() + (isFirst ? 0 : pauseMs);
    // The clock may have been set back.
    return Math.min(waitMs, intervalMs + pauseMs);
  }

  /** Conditions that hold if no other director has started or finished a backup. */
  private unchanged(): Comparison[] {
    return [LOCK, OUTCOME].map((name) => {
      const operand = this.watched.revisionOf(name);
      return { target: 'modRevision', key: BACKUP_PREFIX + name, operator: '=', operand } as const;
    });
  }

  /** Acquires or renews the backup lock. Returns false if another director was faster. */
  private async acquireLock(compare: readonly Comparison[]): Promise<boolean> {
    const thenOps = [jsonPut(BACKUP_PREFIX + LOCK, { by: this.deps.node })];
    const { answer } = await this.deps.metadata.execute({ type: 'txn', compare, thenOps, elseOps: [] });
    return answer.type === 'txn' && answer.succeeded;
  }

  private async backUp(): Promise<void> {
    const { node, metadata, clock, logger } = this.deps;
    const { intervalMs } = this;
    const { last } = this.status ?? {};
    // The other directors wait as long as the lock is renewed.
    const renewal = new RecurringTask({
      shouldRun: () => !this.ending.signal.aborted,
      work: async () => ((await this.acquireLock([])) ? RENEWAL_MS : undefined),
      whenFailed: 'the backup lock could not be renewed',
      clock,
      logger,
    });
    renewal.trigger(RENEWAL_MS);
    let outcome: BackupStatus;
    try {
      const { file, sizeBytes, revision } = await this.store();
      logger.info({ file, sizeBytes, revision }, 'a backup was made and verified');
      outcome = { intervalMs, last: { director: node, atMs: clock.wallMs(), sizeBytes } };
    } catch (thrown) {
      if (this.ending.signal.aborted) return;
      const message = messageOf(thrown).slice(0, MESSAGE_MAX);
      logger.error({ error: message }, 'a scheduled backup has failed');
      outcome = {
        intervalMs,
        ...(last === undefined ? {} : { last }),
        failure: { director: node, atMs: clock.wallMs(), message },
      };
    } finally {
      renewal.close();
    }
    const free = { type: 'delete', range: singleKey(BACKUP_PREFIX + LOCK), returnPrevious: false } as const;
    const thenOps = [jsonPut(BACKUP_PREFIX + OUTCOME, outcome), free];
    // Without this record the next attempt would start immediately.
    await retryTransient(clock, clock.nowMs() + intervalMs, async () => {
      if (!this.ending.signal.aborted) await metadata.execute({ type: 'txn', compare: [], thenOps, elseOps: [] });
    });
  }

  private async store(): Promise<StoredBackup> {
    const { settings, backup } = this.deps;
    const { signal } = this.ending;
    const { folder, command } = settings;
    // Free the space left by interrupted attempts.
    await this.folder.prune();
    const stored = await this.folder.write(until(signal, backup()));
    try {
      if (command !== '') await passToCommand(command, stored.file, signal);
    } finally {
      if (folder === '') await rm(stored.file, { force: true });
    }
    await this.folder.prune();
    return stored;
  }
}

async function* until(signal: AbortSignal, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    yield chunk;
  }
}

/** One of the two records: the holder of the backup lock, or the outcome of the latest attempts. */
interface BackupRecord {
  readonly by?: string | undefined;
  readonly outcome?: BackupStatus | undefined;
}

function decodeRecord({ key, value }: KeyValue): BackupRecord | undefined {
  return readJson(value, (content) => {
    if (key === BACKUP_PREFIX + LOCK) return v.parse(v.object({ by: v.string() }), content);
    return { outcome: v.parse(outcomeSchema, content) };
  });
}

const attemptEntries = { director: v.string(), atMs: v.number() };
const outcomeSchema = v.object({
  intervalMs: v.number(),
  last: v.exactOptional(v.object({ ...attemptEntries, sizeBytes: v.number() })),
  failure: v.exactOptional(v.object({ ...attemptEntries, message: v.string() })),
});
const BACKUP_PREFIX = `${RESERVED_PREFIX}backup/`;
const LOCK = 'turn';
const OUTCOME = 'outcome';
/** A director that has not renewed the backup lock for this long is considered gone. */
const LOCK_TTL_MS = 60_000;
const RENEWAL_MS = 15_000;
/** The delay after a failure, and the head start of the preferred director. */
const RETRY_DELAY_MS = 300_000;
const RECHECK_MS = 1_000;
const MESSAGE_MAX = 500;

/**
 * Runs the configured shell command for a verified backup, with the file's path in `FLOTILLA_BACKUP`.
 *
 * @throws FlotillaError `FILE_UNUSABLE` when the command fails, takes more than an hour, or `signal` is aborted
 */
async function passToCommand(command: string, file: string, signal: AbortSignal): Promise<void> {
  const ending = AbortSignal.any([signal, AbortSignal.timeout(COMMAND_TIMEOUT_MS)]);
  const env = { ...process.env, FLOTILLA_BACKUP: file };
  // Use a separate process group, so that the shell's children are killed with it.
  const child = spawn(command, { shell: true, env, detached: true, stdio: ['ignore', 'ignore', 'pipe'] });
  const stop = (): void => endGroup(child);
  ending.addEventListener('abort', stop);
  if (ending.aborted) stop();
  let stderr = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-TEXT_MAX);
  });
  const why = await new Promise<string | undefined>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('close', (code, killedBy) => {
      if (code === 0) resolve(undefined);
      else resolve(killedBy === null ? `it exited with ${code}` : `it was killed by ${killedBy}`);
    });
  });
  ending.removeEventListener('abort', stop);
  if (why === undefined) return;
  const last = stderr.trim().split('\n').at(-1) ?? '';
  throw new FlotillaError('FILE_UNUSABLE', `the backup command failed: ${why}${last === '' ? '' : `: ${last}`}`);
}

function endGroup({ pid }: ChildProcess): void {
  if (pid === undefined) return;
  try {
    process.kill(process.platform === 'win32' ? pid : -pid, 'SIGKILL');
  } catch {
    // The process has already exited.
  }
}

const COMMAND_TIMEOUT_MS = 3_600_000;
const TEXT_MAX = 1_000;
