import { execFile } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { Cluster, defineService, silentLogger, unary } from '../../../src/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { errorOf, until } from '../cluster/support.js';

const Relay = defineService('relay', { retry: unary<void, string[]>(), giveUp: unary<string, void>() });
const HANDLERS = `
  import { EventEmitter, on, once } from 'node:events';
  import { createReadStream, writeFileSync } from 'node:fs';
  import { Readable } from 'node:stream';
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
  export default implement(defineService('relay', { retry: unary(), giveUp: unary() }), {
    retry(_, { client }) {
      const { put, queued, echo } = client.service(Store);
      const calls = [put, queued, (input, options) => first(echo(input, options))];
      const retry = (call, input) => call(input, NOWHERE).then(() => 'no failure', () => sleep(50).then(() => call(input)));
      return Promise.all(calls.flatMap((call) => openInputs().map((input) => retry(call, input))));
    },
    async giveUp(path, { client, signal }) {
      const input = Readable.from(['x']);
      await client.service(Store).put(input, NOWHERE).catch(() => sleep(10));
      writeFileSync(path + '.failed', '');
      await once(signal, 'abort');
      await sleep(0);
      if (input.destroyed) writeFileSync(path + '.closed', '');
    },
  });`;

for (const [where, declare] of [
  ['the main thread', async (module: URL) => (await import(module.href)).default],
  ['a thread', (module: URL) => inThreads(Relay, module, { threads: 1 })],
  ['a process', (module: URL) => inProcesses(Relay, module, { processes: 1 })],
] as const) {
  describe(`the unread input of a nested call in ${where}`, () => {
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

    it('can be retried after a pause', async () => {
      expect(await (await cluster.client()).service(Relay).retry()).to.deep.equal(Array(12).fill('x'));
    });

    it("is closed when the handler's call is cancelled", async () => {
      const abort = new AbortController();
      const call = errorOf((await cluster.client()).service(Relay).giveUp(path, { signal: abort.signal }));
      await until(() => existsSync(`${path}.failed`));
      abort.abort();
      await call;
      await until(() => existsSync(`${path}.closed`));
    });
  });
}

describe('a process that only waits for unread inputs to close', () => {
  it('is not kept alive by their timers, and finishes its work', async () => {
    const program = `
      import { once } from 'node:events';
      import { PassThrough } from 'node:stream';
      import { setImmediate } from 'node:timers/promises';
      import { ownStream } from '${new URL('../../../src/rpc/index.js', import.meta.url)}';
      import { systemClock as clock } from '${new URL('../../../src/system/index.js', import.meta.url)}';
      const method = { name: 'store.put', definition: { kind: 'clientStream' } };
      for (const input of [new PassThrough(), new PassThrough()]) {
        await ownStream({ clock }, { method, input }, () => Promise.reject(new Error())).catch(() => setImmediate());
        const hasTimer = process.getActiveResourcesInfo().includes('Timeout');
        await once(input, 'close');
        console.log(hasTimer ? 'kept alive' : 'closed');
      }`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program]);
    expect(stdout).to.equal('closed\nclosed\n');
  });
});
