/** Writes to stdout and stderr are asynchronous in a thread and on a full pipe, and `process.exit()` discards them. */
import { isOutputBehind, sleep } from '../../system/index.js';

/** Resolves when all earlier output has left this thread or process, or has failed. */
export async function outputWritten(): Promise<void> {
  const pending = [process.stdout, process.stderr].filter((stream) => stream.writable && stream.writableLength > 0);
  await Promise.all(pending.map((stream) => new Promise((resolve) => stream.write('', resolve))));
  while (isOutputBehind()) await sleep(10, { ref: false });
}

/**
 * Makes the further output of a thread synchronous, in its first `exit` listener. In Node.js 20.19 and 22.12, each write waits until
 * the main thread has acknowledged the previous one, which an exiting thread never learns.
 */
export function makeThreadOutputSynchronous(): void {
  for (const stream of [process.stdout, process.stderr]) {
    const send = stream._writev?.bind(stream);
    if (send === undefined) continue;
    stream._writev = (chunks, callback) => {
      send(chunks, () => undefined);
      callback();
    };
  }
}
