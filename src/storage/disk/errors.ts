import { FlotillaError, messageOf } from '../../base/index.js';

/** Whether an error means that the disk is full. Unlike other disk errors, this one is transient. */
export function isDiskFull(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  return code === 'ENOSPC' || code === 'EDQUOT';
}

export function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
}

/** Converts an error of the file system to `DISK_FULL` or `DISK_FAILED`. Returns a `FlotillaError` as it is. */
export function diskError(error: unknown, path: string): FlotillaError {
  if (error instanceof FlotillaError) return error;
  const text = messageOf(error);
  if (isDiskFull(error))
    return new FlotillaError('DISK_FULL', `${path}: the disk is full: ${text}; free some space`, { cause: error });
  const message = `${path}: ${text}; later writes may be lost: check the disk and restart the node`;
  return new FlotillaError('DISK_FAILED', message, { cause: error });
}
