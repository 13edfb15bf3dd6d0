/** A job submits one child per chapter, waits for them, and joins their results. */
import { randomUUID } from 'node:crypto';
import { Cluster, defineService, implement, RpcError, unary } from 'flotilla-rpc';
import { jobOf, jobs } from 'flotilla-rpc/jobs';

// ANCHOR: children
const Books = defineService('books', {
  build: unary<string[], string>({ idempotent: true }),
  render: unary<string, string>({ idempotent: true, concurrency: 2 }),
});
const books = implement(Books, {
  async build(chapters, context) {
    // Every attempt uses the same ids, so it finds the children that earlier attempts have submitted.
    const prefix = jobOf(context)?.id ?? randomUUID();
    const items = chapters.map((input, at) => ({ id: `${prefix}/${at}`, input }));
    const children = await jobs(context.client).service(Books).render.all(items, { parent: context });
    const pages = await Promise.all(children.map((child) => child.result()));
    return pages.join(' + ');
  },
  render: (chapter) => renderPdf(chapter),
});
// ANCHOR_END: children

let isFontMissing = true;

function renderPdf(chapter: string): string {
  if (chapter === 'middle' && isFontMissing) throw new RpcError('NOT_FOUND', 'a font is missing');
  console.log(`rendered ${chapter}`);
  return `${chapter}.pdf`;
}

await using cluster = await Cluster.local({ workers: 1, services: [books] });
const { build } = jobs(await cluster.client()).service(Books);
const job = await build(['start', 'middle', 'end'], { fairnessKey: 'acme' });
await job.result().catch((error: RpcError) => console.log(`failed: ${error.message}`));

// The retry renders only the chapter that has failed.
isFontMissing = false;
await job.retry();
console.log(`result: ${await job.result()}`);
