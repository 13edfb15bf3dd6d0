import * as v from 'valibot';
import { type CallContext, defineService, implement, type Options, RpcError, unary } from '../../../src/index.js';
import { type Job, jobOf, jobs } from '../../../src/jobs/index.js';
import { jobCluster } from './job-cluster.js';

/** A part of a book. Its result is its text, followed by the results of its parts. */
export interface Part {
  readonly text?: string;
  readonly parts?: readonly Part[];
  /** By default `PARENT/POSITION` and `render`. */
  readonly id?: string;
  readonly method?: 'build' | 'render' | 'print' | 'strict';
  readonly permission?: string;
  /** It waits this long after it has submitted its parts. */
  readonly ms?: number;
  /** Whether the text of its parts is the number of its attempt. */
  readonly isUnstable?: boolean;
}

export const Books = defineService('books', {
  build: unary<Part, string>({ idempotent: true }),
  render: unary<Part, string>({ idempotent: true }),
  print: unary<Part, string>(),
  strict: unary({ input: v.object({ text: v.literal('valid') }) }),
});

/** A simulated cluster that builds books. The jobs whose id is in `failing` fail after their parts. */
export async function bookCluster(directorCount = 1, { matchBy, ...options }: Options & { matchBy?: 'id' } = {}) {
  const sim = await jobCluster('books', directorCount, options);
  const { cluster, operator, run } = sim;
  const started: string[] = [];
  const failing = new Set<string>();
  async function handle({ text = '', parts = [], permission, ms = 0, isUnstable }: Part, context: CallContext) {
    if (permission !== undefined) context.peer.demand(permission);
    const { id, attempt } = jobOf(context)!;
    started.push(id);
    const children: Job[] = [];
    for (const [at, part] of parts.entries()) {
      const method = jobs(context.client).method(`books.${part.method ?? 'render'}`);
      const input = isUnstable ? { text: String(attempt) } : part;
      children.push(await method(input, { id: part.id ?? `${id}/${at}`, parent: context, matchBy }));
    }
    await new Promise<void>((resolve) => cluster.clock.setTimer(ms, resolve));
    const results = await Promise.all(children.map((child) => child.result()));
    if (isUnstable && attempt === 1) throw new Error('try again');
    if (failing.has(id)) throw new RpcError('NOT_FOUND', 'a font is missing');
    return text + results.join('');
  }
  await run(operator.admin.setAccess('worker:*', ['call:*']));
  const startWorker = () =>
    sim.start(1, [implement(Books, { build: handle, render: handle, print: handle, strict() {} })]);
  const books = jobs(sim.client).service(Books);
  return {
    ...sim,
    worker: startWorker(),
    startWorker,
    started,
    failing,
    books,
    admin: jobs(operator).service(Books),
    /** Submits a book, and returns its result or the reason of its error. */
    build: (id: string, book: Part, as = books) =>
      run(
        as
          .build(book, { id })
          .then((job) => job.result())
          .catch(({ reason }) => reason),
      ),
    async tenant(id: string, permissions: string[]) {
      await run(operator.admin.setAccess(`client:${id}`, permissions));
      await sim.advance(1_000);
      return jobs(cluster.client(id)).service(Books);
    },
    async changeLeader() {
      sim.kill(sim.leader()!);
      await sim.advance(5_000);
    },
  };
}
