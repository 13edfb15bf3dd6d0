import { Worker } from 'node:worker_threads';
import { expect } from 'chai';

describe('@matrixai/quic', () => {
  it('is not loaded in a worker thread, where it would corrupt memory', async () => {
    const engines = new URL('../../../../src/transport/quic/engines.js', import.meta.url).href;
    const code = `
      const { parentPort } = require('node:worker_threads');
      const answer = (error) => parentPort.postMessage({ code: error?.code, message: error?.message });
      import(${JSON.stringify(engines)}).then(({ loadEngine }) => loadEngine('matrixai')).then(answer, answer);`;
    const thread = new Worker(code, { eval: true });
    const answer = await new Promise((resolve, reject) => thread.once('message', resolve).once('error', reject));
    expect(answer).to.have.property('code', 'NATIVE_UNAVAILABLE');
    expect(answer).to.have.property('message').that.includes('worker threads').and.includes('use the addon');
  });
});
