/** What the workers serve in the picture of the dashboard. The handlers only wait, so the picture needs little CPU time. */
import { setTimeout as sleep } from 'node:timers/promises';
import { defineService, implement, RpcError, unary } from 'flotilla-rpc';
import { defineActor, implementActor } from 'flotilla-rpc/actors';
import { schedule } from 'flotilla-rpc/schedule';

export const Search = defineService('search', { query: unary({ idempotent: true }), suggest: unary() });
export const Media = defineService('media', {
  resize: unary({ idempotent: true, concurrency: 2 }),
  transcode: unary({ idempotent: true, concurrency: 1 }),
});
export const Cart = defineActor('cart', { add: unary() });

const workFor = (meanMs) => sleep(meanMs * (0.5 + Math.random()));

export const search = implement(Search, {
  query: () => workFor(5),
  async suggest() {
    await workFor(5);
    if (Math.random() < 0.7) return;
    throw new Error('cannot read the suggestions', { cause: new Error('connect ECONNREFUSED 10.0.3.7:6379') });
  },
});
export const media = implement(Media, {
  resize: () => workFor(500),
  async transcode(file) {
    if (!file.endsWith('.mp4')) throw new RpcError('INVALID_ARGUMENT', `${file} is not a video`);
    await workFor(3_000);
  },
});
export const carts = implementActor(Cart, {
  state: () => 0,
  handlers: { add: (cart, items) => cart.save(cart.state + items) },
});
export const reindex = schedule('reindex', { every: '30s' }, () => workFor(200));
export const invoices = schedule('invoices', { cron: '0 6 * * MON' }, () => workFor(200));
