import { readFileSync } from 'node:fs';

/** How many file descriptors the process may have; `undefined` if that is unknown, as on systems other than Linux. */
export function openFilesMax(): number | undefined {
  try {
    const softLimit = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
    return softLimit === undefined ? undefined : Number(softLimit);
  } catch {
    return undefined;
  }
}
