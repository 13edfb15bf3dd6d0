/** A worker of any build from 0.5.0 on: `job-worker.js BUILD_DIR DIRECTORS`. It prints a line for each job that it starts. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type { CallContext } from '../../../src/index.js';
import type * as jobsApi from '../../../src/jobs/index.js';
import type { Api } from '../../compat/releases.js';

/** A job's input. Its result is its text, followed by the results of its children. */
export interface Part {
  readonly method: 'parts.safe' | 'parts.once';
  readonly id: string;
  readonly text: string;
  readonly children?: readonly Part[];
  /** After its children, the job waits until this file exists. */
  readonly waitsFor?: string;
  /** After its children, the job fails unless this file exists. */
  readonly needs?: string;
}

const [dir = '', directors = ''] = process.argv.slice(2);
const load = (path: string) => import(pathToFileURL(join(dir, 'dist/src', path)).href);
const { defineService, ensureNodeCertificate, implement, RpcError, unary, Worker }: Api = await load('index.js');
const { jobs }: typeof jobsApi = await load('jobs/index.js');

async function handle(
  { method, id, text, children = [], waitsFor, needs }: Part,
  context: CallContext,
): Promise<string> {
  process.stdout.write(`${method} ${id}\n`);
  const results: unknown[] = [];
  for (const child of children) {
    const job = await jobs(context.client).method(child.method)(child, { id: child.id, parent: context });
    process.stdout.write(`${id} has submitted ${child.id}\n`);
    results.push(await job.result());
  }
  while (waitsFor !== undefined && !existsSync(waitsFor)) await setTimeout(100, undefined, { signal: context.signal });
  if (needs !== undefined && !existsSync(needs)) throw new RpcError('NOT_FOUND', `${needs} is missing`);
  return [text, ...results].join(' ');
}

const Parts = defineService('parts', { safe: unary<Part, string>({ idempotent: true }), once: unary<Part, string>() });
const worker = await Worker.start({
  listen: '127.0.0.1:0',
  join: directors.split(','),
  tls: await ensureNodeCertificate({ dir: 'certs', role: 'worker', id: 'w1' }),
  services: [implement(Parts, { safe: handle, once: handle })],
});
process.once('SIGTERM', () => void worker.drain({ timeoutMs: 500 }).then(() => worker.close()));
process.stdout.write('ready\n');
