/**
 * A file lock that the kernel holds, and releases when the process exits in any way. Node.js has no function for it:
 * macOS and Windows take it with a flag of `open`, and on Linux `koffi` calls `flock`.
 */
import { closeSync, constants, fstatSync, openSync, rmSync, statSync } from 'node:fs';
import { constants as os } from 'node:os';

export interface KernelLock {
  /** Removes the file and releases the lock. Idempotent. */
  release(): void;
}

/** `busy`: the lock is already held. `unsupported`: this installation or file system has no such locks. */
export type NotLocked = 'busy' | 'unsupported';

/** Creates the file and locks it, without waiting. @throws the errors of `open` */
export async function takeKernelLock(path: string): Promise<KernelLock | NotLocked> {
  const fd = await openLocked(path, constants.O_RDWR | constants.O_CREAT);
  // Only a holder removes the file: another process may be able to lock it although this one cannot.
  if (typeof fd === 'string') return fd;
  // The previous holder may have removed the file between `open` and `flock`, and the lock of a removed file excludes nobody.
  if (!IS_WINDOWS && !isFileAt(path, fd)) {
    closeSync(fd);
    return 'busy';
  }
  let isHeld = true;
  return {
    release() {
      if (!isHeld) return;
      isHeld = false;
      // Windows removes no file that is open in this way, so it cannot remove that of the next holder either.
      if (IS_WINDOWS) closeSync(fd);
      try {
        if (IS_WINDOWS || isFileAt(path, fd)) rmSync(path, { force: true });
      } catch {
        // A file that is left behind locks nothing.
      }
      if (!IS_WINDOWS) closeSync(fd);
    },
  };
}

/** Checks whether the lock is held, by taking it briefly. It writes nothing. */
export async function probeKernelLock(path: string): Promise<'free' | NotLocked> {
  try {
    const fd = await openLocked(path, constants.O_RDONLY);
    if (typeof fd === 'string') return fd;
    closeSync(fd);
    return 'free';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'free' : 'unsupported';
  }
}

/**
 * Whether any process of this kernel, in any container, has the file open; `undefined` if that cannot be determined.
 * Linux grants a write lease only for a file that nobody else has open.
 */
export async function isOpenElsewhere(path: string): Promise<boolean | undefined> {
  const libc = await loadLibc();
  if (libc === undefined) return undefined;
  let fd: number | undefined;
  try {
    fd = openSync(path, 'r');
    // If another process opens the file during the lease, the kernel sends SIGIO, which kills the process. SIGURG is
    // ignored.
    if (libc.fcntl(fd, F_SETSIG, os.signals.SIGURG) !== 0) return undefined;
    if (libc.fcntl(fd, F_SETLEASE, F_WRLCK) === 0) return false;
    return libc.errno() === os.errno.EAGAIN ? true : undefined;
  } catch {
    return undefined;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

async function openLocked(path: string, flags: number): Promise<number | NotLocked> {
  const lockFlags = OPEN_FLAGS[process.platform];
  if (lockFlags !== undefined) {
    try {
      return openSync(path, flags | lockFlags, 0o600);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'EAGAIN' || code === 'EBUSY') return 'busy';
      if (code === 'EACCES' || code === 'ENOENT') throw error;
      return 'unsupported';
    }
  }
  const libc = await loadLibc();
  if (libc === undefined) return 'unsupported';
  const fd = openSync(path, flags, 0o600);
  // NFS grants an exclusive lock only for a file that is open for writing.
  if (libc.flock(fd, (flags === constants.O_RDONLY ? LOCK_SH : LOCK_EX) | LOCK_NB) === 0) return fd;
  const isBusy = libc.errno() === os.errno.EWOULDBLOCK;
  closeSync(fd);
  return isBusy ? 'busy' : 'unsupported';
}

function isFileAt(path: string, fd: number): boolean {
  return statSync(path, { bigint: true, throwIfNoEntry: false })?.ino === fstatSync(fd, { bigint: true }).ino;
}

interface Libc {
  flock(fd: number, operation: number): number;
  fcntl(fd: number, command: number, argument: number): number;
  errno(): number;
}

let loading: Promise<Libc | undefined> | undefined;

function loadLibc(): Promise<Libc | undefined> {
  loading ??= process.platform === 'linux' ? bindLibc().catch(() => undefined) : Promise.resolve(undefined);
  return loading;
}

async function bindLibc(): Promise<Libc> {
  const { default: koffi } = await import('koffi');
  const libc = koffi.load(null);
  const fcntl = libc.func('int fcntl(int, int, ...)');
  return {
    flock: libc.func('int flock(int, int)'),
    fcntl: (fd, command, argument) => fcntl(fd, command, 'int', argument),
    errno: () => koffi.errno(),
  };
}

const IS_WINDOWS = process.platform === 'win32';
/** `O_EXLOCK | O_NONBLOCK` of macOS, and libuv's `UV_FS_O_EXLOCK`, which opens a file on Windows without sharing it. */
const OPEN_FLAGS: Partial<Record<NodeJS.Platform, number>> = { darwin: 0x20 | 0x4, win32: 0x1000_0000 };
const LOCK_SH = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;
const F_WRLCK = 1;
const F_SETSIG = 10;
const F_SETLEASE = 1024;
