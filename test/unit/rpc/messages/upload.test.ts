import { expect } from 'chai';
import { Upload } from '../../../../src/rpc/index.js';

const MiB = 1024 * 1024;

/** Reads an endless input of 1 MiB messages until it has to wait for a worker, and returns how many it has read. */
async function readToLimit(): Promise<{ source: Upload; count: number }> {
  const source = new Upload(
    (function* () {
      for (;;) yield Buffer.alloc(MiB);
    })(),
  );
  let isAtLimit = false;
  const messages = source.beginAttempt({ name: 'shop.order' }, undefined, () => {
    isAtLimit = true;
  });
  for (let count = 0; ; count += 1) {
    const read = messages.next();
    // The read that waits at the limit fails when the upload ends.
    read.catch(() => undefined);
    if (isAtLimit) return { source, count };
    await read;
  }
}

describe('the messages that uploads keep for a retry', () => {
  it('are limited for each upload and for the process, until the uploads are accepted', async () => {
    const uploads: Awaited<ReturnType<typeof readToLimit>>[] = [];
    for (let index = 0; index < 6; index += 1) uploads.push(await readToLimit());
    for (const { source } of uploads) source.release();
    const later = await readToLimit();
    later.source.release();
    expect([...uploads, later].map(({ count }) => count)).to.deep.equal([8, 8, 8, 8, 1, 1, 8]);
  });
});
