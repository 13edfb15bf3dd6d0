import { defineService, implement, serverStream, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';

export const Book = defineService('book', {
  build: unary<number, number[]>({ idempotent: true }),
  page: unary<number, number>({ idempotent: true }),
  print: serverStream<void, string>(),
});

export const book = implement(Book, {
  async build(pages, context): Promise<number[]> {
    context.peer.demand('call:book.page');
    const items = Array.from({ length: pages }, (_, input) => ({ input }));
    const children = await jobs(context.client).service(Book).page.all(items, { parent: context });
    return await Promise.all(children.map((child) => child.result()));
  },
  page: (number) => number + 1,
  async *print() {
    yield 'half';
    return 'book.pdf';
  },
});
