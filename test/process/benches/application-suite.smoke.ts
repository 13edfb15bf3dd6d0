import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { skip } from '../../support/skip.js';
import { runBench, smokeRows } from './run-bench.js';

describe('npm run bench -- application', function () {
  this.timeout(240_000);

  it('the smoke size yields each kind of case for Flotilla and its peers', async function () {
    if (process.env.NATS_SERVER === undefined) skip(this, 'NATS_SERVER is not set: export $(.ci/tool nats)');
    const systems = ['matrixai', 'grpc-js', 'connect', 'fastify', 'nats'];
    const streams = ['upload-100MB', 'download-100MB'];
    const { rows } = await smokeRows(
      'application',
      `--case=1KB-r1000,2KB-c64,one-call,${streams.join()}`,
      `--system=https,${systems.join()}`,
      '--seconds=0.1',
    );
    for (const system of systems) {
      expect(findValue(rows, '1KB-r1000', system, 'answered'), system).to.be.within(0, 100);
      expect(findValue(rows, '2KB-c64', system, 'rps'), system).to.be.above(0);
      expect(findValue(rows, '2KB-c64', system, 'cpuUsPerCall'), system).to.be.above(0);
    }
    expect(findValue(rows, '2KB-c64', 'matrixai', 'rps/bestPeer')).to.be.above(0);
    for (const name of streams) expect(findValue(rows, name, 'matrixai', 'throughput/https'), name).to.be.above(0);
    expect(findValue(rows, 'one-call', 'matrixai', 'wallMs/nats')).to.be.above(0);
  });

  it('the smoke size yields the cases with images and tokens for Flotilla and its peers', async () => {
    const systems = ['matrixai', 'grpc-js', 'https'];
    const images = ['request-1MB-c4', 'reply-1MB-c4'];
    const { rows } = await smokeRows('application', `--case=tokens-500,${images.join()}`, `--system=${systems.join()}`);
    for (const system of systems)
      expect(findValue(rows, 'tokens-500', system, 'answered'), system).to.be.within(0, 100);
    for (const name of images) {
      for (const system of systems) {
        expect(findValue(rows, name, system, 'rps'), `${name} ${system}`).to.be.above(0);
        expect(findValue(rows, name, system, 'fullGcsPer100Calls'), `${name} ${system}`).to.be.at.least(0);
      }
      expect(findValue(rows, name, 'matrixai', 'rps/https'), name).to.be.above(0);
    }
  });

  it('compares streams with and without forced garbage collections in filled heaps', async () => {
    const { rows, outcome } = await smokeRows(
      'application',
      '--case=upload-100MB',
      '--system=matrixai,matrixai-collect',
      '--live-objects=1000',
    );
    expect(outcome.stdout).to.contain('1,000 live objects');
    expect(findValue(rows, 'upload-100MB', 'matrixai-collect', 'throughput/matrixai')).to.be.above(0);
  });

  it('runs every process of a baseline from its package', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'flotilla-baseline-'));
    try {
      const log = join(dir, 'imports');
      await mkdir(join(dir, 'lib'));
      await writeFile(join(dir, 'package.json'), '{ "type": "module" }');
      for (const entry of ['index', 'client']) {
        const source = `
          import { appendFileSync } from 'node:fs';
          export * from ${JSON.stringify(import.meta.resolve('../../../src/index.js'))};
          appendFileSync(${JSON.stringify(log)}, '${entry} ');`;
        await writeFile(join(dir, 'lib', `${entry}.js`), source);
      }
      const { rows } = await smokeRows('application', '--case=one-call', '--system=matrixai', `--baseline=${dir}`);
      expect(findValue(rows, 'one-call', 'matrixai', 'wallMs/baseline')).to.be.above(0);
      expect(await readFile(log, 'utf8')).to.equal('index index index client ');
    } finally {
      await rm(dir, { recursive: true });
    }
  });

  it('rejects a baseline that is not built', async () => {
    const { exitCode, stderr } = await runBench('application', '--smoke', '--baseline=/nonexistent');
    expect(exitCode).to.equal(2);
    expect(stderr).to.contain('has no lib/index.js');
  });
});
