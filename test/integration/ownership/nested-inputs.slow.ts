import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { Cluster, defineService, silentLogger, unary } from '../../../src/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { temporaryDirectory } from '../../support/certs.js';

const Relay = defineService('relay', { retry: unary<void, string[]>() });
const HANDLERS = `
  import { EventEmitter, on } from 'node:events';
  import { createReadStream } from 'node:fs';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { bidiStream, clientStream, defineService, implement, unary } from '${new URL('../../../src/index.js', import.meta.url)}';
  const Store = defineService('store', { put: clientStream(), queued: clientStream({ concurrency: 1 }), echo: bidiStream() });
  const NOWHERE = { filter: 'gpu', timeoutMs: 20 };
  async function first(messages) {
    for await (const message of messages) return String(message);
  }
  function openInputs() {
    const bus = new EventEmitter();
    const events = on(bus, 'line');
    bus.emit('line', 'x');
    const file = createReadStream(new URL('input', import.meta.url), 'utf8');
    return [file, ReadableStream.from(['x']), events, (async function* () { yield 'x'; })()];
  }
  export const store = implement(Store, { put: first, queued: first, echo: (inputs) => inputs });
  export default implement(defineService('relay', { retry: unary() }), {
    retry(_, { client }) {
      const { put, queued, echo } = client.service(Store);
      const calls = [put, queued, (input, options) => first(echo(input, options))];
      const retry = async (call, input) => {
        await call(input, NOWHERE).catch(() => sleep(50));
        return await call(input).catch(({ reason, message }) => [reason, /reopenable/.test(message), input.destroyed ?? true].join());
      };
      const outcomes = (call) => openInputs().flatMap((input, at) => [retry(call, input), call(openInputs()[at])]);
      return Promise.all(calls.flatMap(outcomes));
    },
  });`;

for (const [where, declare] of [
  ['the main thread', async (module: URL) => (await import(module.href)).default],
  ['a thread', (module: URL) => inThreads(Relay, module, { threads: 1 })],
  ['a process', (module: URL) => inProcesses(Relay, module, { processes: 1 })],
] as const) {
  describe(`the input of a nested call in ${where}`, () => {
    let path: string;
    let cluster: Cluster;
    before(async () => {
      path = join(temporaryDirectory(), 'input');
      const module = pathToFileURL(`${path}.mjs`);
      writeFileSync(path, 'x');
      writeFileSync(module, HANDLERS);
      const services = [await declare(module), (await import(module.href)).store];
      cluster = await Cluster.local({ workers: 1, services, logger: silentLogger });
    });
    after(() => cluster.close());

    it('is delivered, or else closed and rejected by a retry', async () => {
      const outcomes = await (await cluster.client()).service(Relay).retry();
      expect(outcomes).to.deep.equal(Array(12).fill(['INPUT_INVALID,true,true', 'x']).flat());
    });
  });
}
