/** Writes to stdout and stderr are asynchronous in a thread and on a full pipe, and `process.exit()` discards them. */

/** Resolves when all earlier output has left this thread or process, or has failed. */
export async function outputWritten(): Promise<void> {
  const pending = [process.stdout, process.stderr].filter((stream) => stream.writable && stream.writableLength > 0);
  await Promise.all(pending.map((stream) => new Promise((resolve) => stream.write('', resolve))));
}

/** Makes the further output of a process synchronous, for `exit` listeners, after which nothing can wait for it. */
export function makeOutputSynchronous(): void {
  for (const stream of [process.stdout, process.stderr]) {
    const { _handle: pipe } = stream as { _handle?: { setBlocking?(blocks: boolean): void } };
    pipe?.setBlocking?.(true);
  }
}

/**
 * The same for a thread, in its first `exit` listener. In Node.js 20.19 and 22.12, each write waits until the main thread has
 * acknowledged the previous one, which an exiting thread never learns.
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
