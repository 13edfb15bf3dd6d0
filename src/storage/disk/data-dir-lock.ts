import { join } from 'node:path';
import { type Clock, FlotillaError, type Random } from '../../base/index.js';
import { systemClock, systemRandom } from '../../system/index.js';
import { diskError, isDiskFull } from './errors.js';
import { createDurably, type FileSystem } from './files/file-system.js';
import { type KernelLock, probeKernelLock, takeKernelLock } from './kernel-lock.js';
import { hostOf, type ProcessName, type ProcessTable, systemProcesses } from './lock-holders.js';

export interface DataDirLockOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The processes of a simulation, which has no kernel lock. Default: those of the operating system. */
  readonly processes?: ProcessTable;
}

/**
 * Locks a data directory for this process. The kernel holds the lock, on the file `LOCK.kernel`, so it is released when
 * the process exits and works across containers. The file `LOCK` names the process. It excludes processes that the
 * kernel lock does not cover: those whose `LOCK` lacks `hasKernelLock`, file systems without such locks, and other
 * machines.
 */
export class DataDirLock {
  private readonly files: FileSystem;
  private readonly token: string;
  private readonly kernelLock: KernelLock | undefined;

  private constructor(files: FileSystem, token: string, kernelLock: KernelLock | undefined) {
    this.files = files;
    this.token = token;
    this.kernelLock = kernelLock;
  }

  /** Locks the directory. @throws FlotillaError `DATA_DIR_LOCKED`, `DISK_FULL`, `DISK_FAILED` */
  static async acquire(files: FileSystem, options: DataDirLockOptions = SYSTEM): Promise<DataDirLock> {
    const kernelLock = options.processes === undefined ? await lockInKernel(files, options.clock) : undefined;
    try {
      const processes = options.processes ?? systemProcesses(files.path, kernelLock !== undefined);
      return new DataDirLock(files, await lockByFile(files, processes, options), kernelLock);
    } catch (error) {
      kernelLock?.release();
      throw error;
    }
  }

  /** Removes the lock, unless another process has replaced it. Idempotent. */
  async release(): Promise<void> {
    try {
      if ((await readText(this.files, LOCK_NAME)) === this.token) await this.files.remove(LOCK_NAME);
    } finally {
      this.kernelLock?.release();
    }
  }
}

/** The process that has locked a data directory, or `undefined` when there is none. */
export async function dataDirUser(files: Pick<FileSystem, 'read' | 'path'>): Promise<DataDirUser | undefined> {
  const holder = parseHolder((await readText(files, LOCK_NAME)) ?? '');
  if (holder === undefined) return undefined;
  const state = await probeKernelLock(join(files.path, KERNEL_LOCK_NAME));
  const isRunning = state === 'busy' || (await systemProcesses(files.path, state === 'free').isRunning(holder));
  return isRunning ? { pid: holder.pid, host: hostOf(holder) } : undefined;
}

export type DataDirUser = Pick<ProcessName, 'pid' | 'host'>;

/**
 * Returns `undefined` where kernel locks are unsupported. It retries, because {@link dataDirUser} takes the lock
 * briefly.
 */
async function lockInKernel(files: FileSystem, clock: Clock): Promise<KernelLock | undefined> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const lock = await takeKernelLock(join(files.path, KERNEL_LOCK_NAME)).catch((error: unknown) => {
      throw diskError(error, files.path);
    });
    if (lock !== 'busy') return lock === 'unsupported' ? undefined : lock;
    await settle(clock);
  }
  const who = nameOf(parseHolder((await readText(files, LOCK_NAME)) ?? ''));
  throw new FlotillaError('DATA_DIR_LOCKED', `${files.path} is used by ${who}, which is running; stop it first`);
}

/**
 * Creates `LOCK`, or replaces that of a process that no longer runs. Returns its content. If a local disk has no space for
 * the file, the kernel lock suffices: a director must start, so that its data can be read and deleted.
 */
async function lockByFile(
  files: FileSystem,
  processes: ProcessTable,
  { clock, random }: DataDirLockOptions,
): Promise<string> {
  const newNonce = () => Buffer.from(random.bytes(16)).toString('hex');
  const content = JSON.stringify({ ...(await processes.self()), nonce: newNonce() });
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const error = await createLockFile(files, content, newNonce());
    if (error === undefined) {
      // A process that had read the stale lock before this one replaced it may now move the new lock away, and a
      // third process may then create its own. Wait until that would have happened, and check that the lock is still
      // ours.
      await settle(clock);
      if ((await readText(files, LOCK_NAME)) === content) return content;
      continue;
    }
    const found = await readText(files, LOCK_NAME);
    if (found === undefined) {
      if (error.code === 'EEXIST') continue;
      if (await processes.isKernelLockEnough?.()) return content;
      throw diskError(error, files.path);
    }
    const holder = parseHolder(found);
    // A running process has written its whole lock file. An unreadable one was left by a power failure.
    if (holder !== undefined && (await processes.isRunning(holder))) throw lockedError(files.path, holder);
    await removeStale(files, found, `${LOCK_NAME}.${newNonce()}`);
  }
  throw lockedError(files.path, undefined);
}

/** Creates the lock file atomically with its content. Returns the error if there is one already, or the disk is full. */
async function createLockFile(
  files: FileSystem,
  content: string,
  nonce: string,
): Promise<NodeJS.ErrnoException | undefined> {
  const draft = `${LOCK_NAME}.${nonce}`;
  try {
    await createDurably(files, draft, Buffer.from(content));
    await files.link(draft, LOCK_NAME);
    return undefined;
  } catch (thrown) {
    const error = thrown as NodeJS.ErrnoException;
    if (error.code === 'EEXIST' || isDiskFull(error)) return error;
    throw diskError(error, files.path);
  } finally {
    await files.remove(draft);
  }
}

/**
 * Removes a stale lock. Another process may have replaced it in the meantime, so the file is first moved aside and
 * compared. If it is a new lock, it is put back.
 */
async function removeStale(files: FileSystem, stale: string, temporaryName: string): Promise<void> {
  try {
    await files.rename(LOCK_NAME, temporaryName);
  } catch {
    return;
  }
  const found = (await readText(files, temporaryName)) ?? stale;
  if (found !== stale) await files.link(temporaryName, LOCK_NAME).catch(() => undefined);
  await files.remove(temporaryName);
}

async function readText(files: Pick<FileSystem, 'read'>, name: string): Promise<string | undefined> {
  return await files.read(name).then(
    (bytes) => bytes.toString('utf8'),
    () => undefined,
  );
}

function parseHolder(text: string): ProcessName | undefined {
  try {
    const { pid, host, boot, started, namespace, hasKernelLock } = JSON.parse(text) as Partial<ProcessName>;
    if (!Number.isSafeInteger(pid) || typeof host !== 'string') return undefined;
    return {
      pid: pid as number,
      host,
      boot: boot ?? '',
      started: started ?? '',
      namespace: namespace ?? '',
      hasKernelLock: hasKernelLock === true,
    };
  } catch {
    return undefined;
  }
}

function lockedError(directory: string, holder: ProcessName | undefined): FlotillaError {
  return new FlotillaError(
    'DATA_DIR_LOCKED',
    `${directory} is used by ${nameOf(holder)}; stop it, or remove ${directory}/${LOCK_NAME} if it no longer runs`,
  );
}

function settle(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.setTimer(SETTLE_MS, resolve));
}

function nameOf(holder: ProcessName | undefined): string {
  return holder === undefined ? 'another process' : `process ${holder.pid} on ${hostOf(holder)}`;
}

const SYSTEM: DataDirLockOptions = { clock: systemClock, random: systemRandom };
const LOCK_NAME = 'LOCK';
const KERNEL_LOCK_NAME = 'LOCK.kernel';
const ATTEMPTS_MAX = 5;
const SETTLE_MS = 50;
