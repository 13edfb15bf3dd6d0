/** Writes to stdout and stderr are asynchronous in a thread and on a full pipe, and `process.exit()` discards them. */
import { isOutputBehind, sleep } from '../../system/index.js';

/** Resolves when all earlier output has left this thread or process, or has failed. */
export async function outputWritten(): Promise<void> {
  const pending = [process.stdout, process.stderr].filter((stream) => stream.writable && stream.writableLength > 0);
  await Promise.all(pending.map((stream) => new Promise((resolve) => stream.write('', resolve))));
  while (isOutputBehind()) await sleep(10, { ref: false });
}
