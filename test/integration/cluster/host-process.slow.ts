import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect } from 'chai';

describe('the process that hosts Flotilla', () => {
  /** The V8 flags that are set while a new process transfers large replies. */
  async function flagsSetWith(transport: object): Promise<string[]> {
    const script = `
      import { syncBuiltinESMExports } from 'node:module';
      import v8 from 'node:v8';
      const flags = [];
      v8.setFlagsFromString = (flag) => flags.push(flag);
      syncBuiltinESMExports();
      const { Cluster, defineService, implement, unary } = await import('${new URL('../../../src/index.js', import.meta.url)}');
      const Files = defineService('files', { read: unary() });
      const services = [implement(Files, { read: () => Buffer.alloc(3_000_000) })];
      const cluster = await Cluster.local({ workers: 1, services, transport: ${JSON.stringify(transport)} });
      const files = (await cluster.client()).service(Files);
      const kept = [];
      while (kept.length < 6) kept.push(await files.read(0, { timeoutMs: 0 }));
      await cluster.close();
      console.log(JSON.stringify(flags));`;
    return JSON.parse((await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script])).stdout);
  }

  it('gets no V8 flag unless it asks for forced collections', async () => {
    expect(await flagsSetWith({})).to.deep.equal([]);
    expect(await flagsSetWith({ collectAfterBytes: '6MiB' })).to.include('--expose-gc');
  });
});
