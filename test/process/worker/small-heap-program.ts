/** A worker that keeps its inputs until `proceed` is called. Its parent sends it its options. */
import { once } from 'node:events';
import { bidiStream, clientStream, defineService, implement, silentLogger, unary, Worker } from '../../../src/index.js';

export type Sized = { readonly length: number };

export const Holder = defineService('holder', {
  keep: unary<Sized, number>(),
  measure: bidiStream<Sized, number>(),
  /** Both return the number of messages. */
  collect: clientStream<Sized, number>(),
  drop: clientStream<Sized, number>(),
  /** Replies to each message, and meanwhile replaces the entries of a cache that takes 140 MB. */
  refresh: bidiStream<Sized, number>(),
  /** The number of `keep` handlers that have started. */
  kept: unary<void, number>(),
  proceed: unary<void, void>(),
});

if (process.argv[2] === 'serve') {
  const [options] = await once(process, 'message');
  const proceeding = Promise.withResolvers<void>();
  let kept = 0;
  const holder = implement(Holder, {
    async keep(message) {
      kept += 1;
      await proceeding.promise;
      return message.length;
    },
    async *measure(messages) {
      for await (const message of messages) yield message.length;
    },
    async collect(messages) {
      const all = await Array.fromAsync(messages);
      await proceeding.promise;
      return all.length;
    },
    async drop(messages) {
      let count = 0;
      for await (const _ of messages) count += 1;
      return count;
    },
    async *refresh(messages) {
      const entry = () => Array.from({ length: 16_000 }, () => ({}));
      const cache = Array.from({ length: 140 }, entry);
      let count = 0;
      for await (const _ of messages) {
        if (count % 4 === 0) cache[(count / 4) % cache.length] = entry();
        yield ++count;
      }
    },
    kept: () => kept,
    proceed: () => proceeding.resolve(),
  });
  await Worker.start({ ...options, services: [holder], logger: silentLogger });
  process.on('disconnect', () => process.exit());
}
