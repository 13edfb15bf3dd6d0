import { expect } from 'chai';
import { build } from 'esbuild';
import { isAlive } from '../../support/processes.js';
import { until } from '../cli/flotilla.js';
import type { Command, Project } from './project.js';

/**
 * Checks the files that the package starts instead of importing them: runners, the watchdog and the reaper. The watchdog kills a
 * blocked worker, and then the reaper kills the programs of its handlers. The worker is bundled as the book describes.
 */
export async function expectWorkingPools(project: Project, node: Command): Promise<void> {
  project.write('handlers.mjs', HANDLERS);
  await build({
    stdin: { contents: WORKER, resolveDir: project.folder },
    absWorkingDir: project.folder,
    outfile: 'pools.mjs',
    external: ['flotilla-rpc'],
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
  const output = await project.run(...node, 'pools.mjs').catch(String);
  const programs = [...output.matchAll(/^program (\d+)$/gm)].map(([, pid]) => Number(pid));
  try {
    expect(programs, output).to.have.length(2);
    expect(output).to.include('the watchdog terminates the process').and.not.include('the reaper has failed');
    await until(() => !programs.some(isAlive));
  } finally {
    for (const pid of programs.filter(isAlive)) process.kill(pid, 'SIGKILL');
  }
}

const HANDLERS = `
  import { spawn } from 'node:child_process';
  import { defineService, implement, unary } from 'flotilla-rpc';
  export const [P, T] = ['p', 't'].map((name) => defineService(name, { start: unary() }));
  const start = () => spawn('sleep', ['1000'], { stdio: 'ignore' }).pid;
  export const services = [implement(P, { start }), implement(T, { start })];`;

const WORKER = `
  import { Cluster, inProcesses, inThreads } from 'flotilla-rpc';
  import { startWatchdog } from 'flotilla-rpc/system';
  import { P, T } from './handlers.mjs';
  const handlers = new URL('./handlers.mjs', import.meta.url);
  const services = [inProcesses(P, handlers, { processes: 1 }), inThreads(T, handlers, { threads: 1 })];
  const client = await (await Cluster.local({ workers: 1, services })).client();
  for (const service of [P, T]) console.log('program ' + (await client.service(service).start({})));
  startWatchdog({ stallMs: 500, onFailure: console.error });
  const endMs = Date.now() + 60_000;
  while (Date.now() < endMs);
  process.exit();`;
