import { readdirSync } from 'node:fs';
import { getPriority } from 'node:os';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Worker } from 'node:worker_threads';
import { expect } from 'chai';
import { loadNative } from '../../../../src/transport/quic/index.js';
import { threadEndpoint } from './support.js';

/** Gives the addon 50 MB of arrays. Returns how much of them is still there after some garbage collections. */
async function keptBytes(): Promise<number> {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const { Header } = await loadNative();
  collect();
  const before = process.memoryUsage().arrayBuffers;
  const initial = Buffer.from('c3000000010812345678abcdef0008aabbccddeeff00110000', 'hex');
  for (let i = 0; i < 50; i += 1) {
    const datagram = new Uint8Array(1_000_000);
    datagram.set(initial);
    Header.fromSlice(datagram, 20);
  }
  // Other arrays of this process come and go meanwhile.
  let kept = Number.POSITIVE_INFINITY;
  for (let tries = 0; tries < 20; tries += 1) {
    collect();
    kept = Math.min(kept, process.memoryUsage().arrayBuffers - before);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  return kept;
}

describe('the QUIC addon in threads', () => {
  it('frees what it was given, also after endpoints in the thread were closed', async () => {
    const endpoints = await Promise.all(['w1', 'w2', 'w3'].map((id) => threadEndpoint('worker', id)));
    await Promise.all(endpoints.map((endpoint) => endpoint.close()));
    expect(await keptBytes()).to.be.below(10_000_000);
  });

  it('is refused to other threads, where it would damage memory', async () => {
    const native = new URL('../../../../src/transport/quic/native.js', import.meta.url).href;
    const code = `
      const { parentPort } = require('node:worker_threads');
      const answer = (error) => parentPort.postMessage({ code: error?.code, message: error?.message });
      import(${JSON.stringify(native)}).then(({ loadNative }) => loadNative()).then(answer, answer);`;
    const thread = new Worker(code, { eval: true });
    const answer = await new Promise((resolve, reject) => thread.once('message', resolve).once('error', reject));
    expect(answer).to.have.property('code', 'NATIVE_UNAVAILABLE');
    expect(answer).to.have.property('message').that.includes('child process');
  });
});

describe('the thread for endpoints', () => {
  it('has a lower priority than the main thread on Linux', async function () {
    if (process.platform !== 'linux') this.skip();
    await (await threadEndpoint('worker', 'w1')).close();
    const priorities = readdirSync('/proc/self/task').flatMap((id) => {
      try {
        return [getPriority(Number(id))];
      } catch {
        return []; // the thread of another test has just ended
      }
    });
    expect(priorities).to.include(Math.min(getPriority(process.pid) + 5, 19));
  });
});
