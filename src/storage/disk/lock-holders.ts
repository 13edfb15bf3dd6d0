import { readdir, readFile, readlink, stat, statfs } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { realDateMs } from '../../system/index.js';
import { isOpenElsewhere } from './kernel-lock.js';

/** Checks whether the holder of a lock is running. A simulation has its own implementation. */
export interface ProcessTable {
  /** Returns the name of this process. */
  self(): Promise<ProcessName>;
  /** Whether a process is running, as far as can be known: one on another machine may always be running. */
  isRunning(process: ProcessName): Promise<boolean>;
  /** Whether this process holds the kernel lock, and no other machine can use the directory. */
  isKernelLockEnough?(): Promise<boolean>;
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
  /** Whether the process holds the kernel lock for as long as it runs. */
  readonly hasKernelLock?: boolean;
}

/**
 * The processes of the operating system that may use a data directory.
 *
 * @param hasKernelLock whether this process holds the kernel lock of the directory, or has found it free
 */
export function systemProcesses(directory: string, hasKernelLock: boolean): ProcessTable {
  return {
    async self() {
      const self = await thisProcess();
      return { ...self, host: self.namespace === '' ? self.host : self.host + HOST_SUFFIX, hasKernelLock };
    },

    async isRunning(other) {
      const self = await thisProcess();
      const isSameHost = hostOf(other) === self.host;
      const isSameKernel = other.boot === self.boot && (self.boot !== '' || isSameHost);
      // A container gets a new name at each start, so another name alone does not mean another machine. But another machine may
      // share a network file system, whose locks need not reach it.
      if (!isSameKernel) return !isSameHost && !(await isLocal(directory));
      if (hasKernelLock && other.hasKernelLock === true) return false;
      return other.namespace === self.namespace ? await isAlive(other) : await mayUseLog(directory);
    },

    isKernelLockEnough: async () => hasKernelLock && (await isLocal(directory)),
  };
}

/** The host name of a process, without the suffix. */
export function hostOf({ host }: ProcessName): string {
  return host.endsWith(HOST_SUFFIX) ? host.slice(0, -HOST_SUFFIX.length) : host;
}

async function thisProcess(): Promise<ProcessName> {
  const boot = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => '');
  const namespace = await readlink('/proc/self/ns/pid').catch(() => '');
  return { pid: process.pid, host: hostname(), boot: boot.trim(), started: await startTime(process.pid), namespace };
}

/** Process ids are reused, so a process is also identified by its start time. */
async function isAlive({ pid, started }: ProcessName): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
  return started === '' || (await startTime(pid)) === started;
}

/** Field 22 of `/proc/PID/stat`. The program's name in field 2 may contain spaces and parentheses. */
async function startTime(pid: number): Promise<string> {
  const text = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  return text.slice(text.lastIndexOf(')') + 2).split(' ')[19] ?? '';
}

/**
 * Checks a process in another container, which is invisible from here, without the kernel lock. A director keeps a
 * segment of the metadata log open, except in the first moments after it has written `LOCK`. In doubt the process
 * counts as running.
 */
async function mayUseLog(directory: string): Promise<boolean> {
  try {
    if (realDateMs() - (await stat(join(directory, 'LOCK'))).mtimeMs < STARTING_MS) return true;
    const log = join(directory, 'groups', '0', 'log');
    for (const name of await readdir(log)) if ((await isOpenElsewhere(join(log, name))) !== false) return true;
    return false;
  } catch {
    return true;
  }
}

async function isLocal(directory: string): Promise<boolean> {
  if (process.platform !== 'linux') return false;
  const found = await statfs(directory).catch(() => undefined);
  return found !== undefined && Object.values(LOCAL_FILE_SYSTEMS).includes(found.type);
}

/**
 * Part of the stored format of `LOCK`. It keeps out a director that does not know the kernel lock: that one takes over the lock of
 * another container with its own host name, even if the process runs, but never the lock of another host.
 */
const HOST_SUFFIX = ' (Flotilla 0.3 or newer)';
const STARTING_MS = 10_000;
/** File systems that only one kernel mounts at a time, with their numbers in `statfs`. */
const LOCAL_FILE_SYSTEMS = {
  ext4: 0xef53,
  xfs: 0x5846_5342,
  btrfs: 0x9123_683e,
  zfs: 0x2fc1_2fc1,
  f2fs: 0xf2f5_2010,
  overlay: 0x794c_7630,
  tmpfs: 0x0102_1994,
};
