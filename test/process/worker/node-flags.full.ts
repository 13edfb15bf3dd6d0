import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';

const PACKAGE = new URL('../../../src/index.js', import.meta.url);
const HANDLERS = `
  import { defineService, implement, unary } from '${PACKAGE}';
  const run = () => globalThis.isPreloaded && process.argv[1].endsWith('handler-main.js');
  export default ['inThreads', 'inProcesses'].map((name) => implement(defineService(name, { run: unary() }), { run }));`;

function program(module: string): string {
  return `import('${PACKAGE}').then(async ({ Cluster, defineService, inProcesses, inThreads, unary }) => {
    const service = (name) => defineService(name, { run: unary() });
    const services = [
      inThreads(service('inThreads'), ${JSON.stringify(module)}, { threads: 1 }),
      inProcesses(service('inProcesses'), ${JSON.stringify(module)}, { processes: 1 }),
    ];
    const cluster = await Cluster.local({ workers: 1, services });
    const client = await cluster.client();
    console.log(await client.callWorker('inThreads.run'), await client.callWorker('inProcesses.run'));
    await cluster.close();
  })`;
}

describe('the pools of a program that is given as a string', () => {
  for (const [where, flags, NODE_OPTIONS] of [
    ['on the command line', ['--input-type=module', '-e'], ''],
    ['in NODE_OPTIONS', ['-p'], '--input-type commonjs'],
  ] as const) {
    it(`start with --input-type ${where}, and keep the other flags`, () => {
      const module = join(temporaryDirectory(), 'handlers.mjs');
      writeFileSync(module, HANDLERS);
      const others = ['--max-old-space-size=512', '--import', 'data:text/javascript,globalThis.isPreloaded=true'];
      const { stdout, stderr } = spawnSync(process.execPath, [...others, ...flags, program(module)], {
        env: { ...process.env, NODE_OPTIONS },
        encoding: 'utf8',
        timeout: 120_000,
      });
      expect(stdout, stderr).to.include('true true');
      expect(stderr).not.to.include('--input-type');
    });
  }
});
