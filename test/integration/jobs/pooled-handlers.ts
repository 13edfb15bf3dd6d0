import { defineService, implement, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';

export const Book = defineService('book', {
  build: unary<number, number[]>({ idempotent: true, earlierNames: ['press.make'] }),
  page: unary<number, number>({ idempotent: true, earlierNames: ['leaf'] }),
  reprint: unary<number, number>(),
  cover: unary<void, unknown>(),
  copies: unary<void, string>({ idempotent: true }),
});

export const book = implement(Book, {
  async build(pages, context): Promise<number[]> {
    context.peer.demand('call:book.page');
    const items = Array.from({ length: pages }, (_, input) => ({ input }));
    const children = await jobs(context.client).service(Book).page.all(items, { parent: context });
    return await Promise.all(children.map((child) => child.result()));
  },
  page: (number) => number + 1,
  reprint: async (input, parent): Promise<number> =>
    (await jobs(parent.client).service(Book).page(input, { id: 'title', parent, matchBy: 'id' })).result(),
  async copies(_input, parent): Promise<string> {
    const submit = jobs(parent.client).service(Book).cover(undefined, { parent });
    return await submit.then(({ id }) => id).catch(({ message }) => message);
  },
  cover: (_input, { client }) => client.callWorker('book.leaf', 0),
});
