import { readFile, readlink } from 'node:fs/promises';
import { hostname } from 'node:os';
import { type Clock, FlotillaError, type Random } from '../../base/index.js';
import { systemClock, systemRandom } from '../../system/index.js';
import { diskError } from './errors.js';
import { type FileSystem, toPromise } from './files/file-system.js';

export interface LockOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly processes: ProcessTable;
}

/**
 * Locks a data directory for this process, by a file `LOCK` that names the process. The lock of a process that no
 * longer runs is replaced. Whether a process on another host still runs cannot be checked, so an administrator has to
 * remove its lock.
 */
export class DataDirLock {
  private readonly files: FileSystem;
  private readonly token: string;

  private constructor(files: FileSystem, token: string) {
    this.files = files;
    this.token = token;
  }

  /** Locks the directory. @throws FlotillaError `DATA_DIR_LOCKED`, `DISK_FULL`, `DISK_FAILED` */
  static async acquire(files: FileSystem, options: LockOptions = SYSTEM): Promise<DataDirLock> {
    const { clock, random, processes } = options;
    const newNonce = () => Buffer.from(random.bytes(16)).toString('hex');
    const content = JSON.stringify({ ...(await processes.self()), nonce: newNonce() });
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      if (await createLockFile(files, content, newNonce())) {
        // A process that had read the stale lock before this one replaced it may now move the new lock away, and a
        // third process may then create its own. Wait until that would have happened, and check that the lock is still
        // ours.
        await new Promise<void>((resolve) => void clock.setTimer(SETTLE_MS, resolve));
        if ((await readText(files, LOCK_NAME)) === content) return new DataDirLock(files, content);
        continue;
      }
      const found = await readText(files, LOCK_NAME);
      if (found === undefined) continue;
      const holder = parseHolder(found);
      // A running process has written all of its lock. What cannot be read was left by a power failure.
      if (holder !== undefined && (await processes.isRunning(holder))) throw locked(files.path, holder);
      await removeStale(files, found, `${LOCK_NAME}.${newNonce()}`);
    }
    throw locked(files.path, undefined);
  }

  /** Removes the lock, unless another process has replaced it. Idempotent. */
  async release(): Promise<void> {
    if ((await readText(this.files, LOCK_NAME)) === this.token) await this.files.remove(LOCK_NAME);
  }
}

/** The process that has locked a data directory, or `undefined` when there is none. */
export async function dataDirUser(files: Pick<FileSystem, 'read'>): Promise<DataDirUser | undefined> {
  const found = await readText(files, LOCK_NAME);
  const holder = found === undefined ? undefined : parseHolder(found);
  return holder !== undefined && (await systemProcesses.isRunning(holder)) ? holder : undefined;
}

export type DataDirUser = Pick<ProcessName, 'pid' | 'host'>;

/** Creates the lock file atomically with its content. Returns false when there is one already. */
async function createLockFile(files: FileSystem, content: string, nonce: string): Promise<boolean> {
  const draft = `${LOCK_NAME}.${nonce}`;
  try {
    const file = await files.create(draft);
    try {
      await toPromise((done) => file.writeDurably(Buffer.from(content), 0, done));
    } finally {
      await file.close();
    }
    await files.link(draft, LOCK_NAME);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw diskError(error, files.path);
  } finally {
    await files.remove(draft);
  }
}

/**
 * Removes a stale lock. Another process may have replaced it in the meantime, so the file is first moved aside and
 * compared. If it is a new lock, it is put back.
 */
async function removeStale(files: FileSystem, stale: string, aside: string): Promise<void> {
  try {
    await files.rename(LOCK_NAME, aside);
  } catch {
    return;
  }
  const found = (await readText(files, aside)) ?? stale;
  if (found !== stale) await files.link(aside, LOCK_NAME).catch(() => undefined);
  await files.remove(aside);
}

async function readText(files: Pick<FileSystem, 'read'>, name: string): Promise<string | undefined> {
  return await files.read(name).then(
    (bytes) => bytes.toString('utf8'),
    () => undefined,
  );
}

function parseHolder(text: string): ProcessName | undefined {
  try {
    const { pid, host, boot, started, namespace } = JSON.parse(text) as Partial<ProcessName>;
    if (!Number.isSafeInteger(pid) || typeof host !== 'string') return undefined;
    return { pid: pid as number, host, boot: boot ?? '', started: started ?? '', namespace: namespace ?? '' };
  } catch {
    return undefined;
  }
}

function locked(directory: string, holder: DataDirUser | undefined): FlotillaError {
  const who = holder === undefined ? 'another process' : `process ${holder.pid} on ${holder.host}`;
  return new FlotillaError(
    'DATA_DIR_LOCKED',
    `${directory} is used by ${who}; stop it, or remove ${directory}/${LOCK_NAME} if it no longer runs`,
  );
}

/** Names a process for other processes that find its files. */
export interface ProcessName {
  readonly pid: number;
  readonly host: string;
  /** Id of the system's current boot; empty where it is not known. */
  readonly boot: string;
  /** Start time of the process in clock ticks since the boot; empty where it is not known. */
  readonly started: string;
  /** The namespace of process ids. Each container has its own. */
  readonly namespace: string;
}

/** Tells which processes run. A simulation has its own. */
export interface ProcessTable {
  /** Returns the name of this process. */
  self(): Promise<ProcessName>;
  /** Whether a process runs, as far as can be known: a process on another host may always run. */
  isRunning(process: ProcessName): Promise<boolean>;
}

/** The processes of the operating system. Ids are used again, so a process is also identified by its start time. */
export const systemProcesses: ProcessTable = {
  async self() {
    const boot = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => '');
    const namespace = await readlink('/proc/self/ns/pid').catch(() => '');
    const started = await startTime(process.pid);
    return { pid: process.pid, host: hostname(), boot: boot.trim(), started, namespace };
  },

  async isRunning(other) {
    const self = await this.self();
    if (other.host !== self.host) return true;
    if (other.boot !== self.boot) return false;
    // The process ran in another container with the same host name. Containers that run at the same time have different
    // names, so that one has ended.
    if (other.namespace !== self.namespace) return false;
    if (other.pid === self.pid) return other.started === self.started;
    try {
      process.kill(other.pid, 0);
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EPERM';
    }
    return other.started === '' || (await startTime(other.pid)) === other.started;
  },
};

/** Field 22 of `/proc/PID/stat`. The program's name in field 2 may contain spaces and parentheses. */
async function startTime(pid: number): Promise<string> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? '';
}

const SYSTEM: LockOptions = { clock: systemClock, random: systemRandom, processes: systemProcesses };
const LOCK_NAME = 'LOCK';
const ATTEMPTS_MAX = 5;
const SETTLE_MS = 50;
