import { defineService, implement, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';

export const Shop = defineService('shop', { order: unary<string, void>() });
/** No worker serves it, so its jobs stay waiting. */
export const Depot = defineService('depot', { ship: unary<object, void>() });

export const shop = implement(Shop, {
  async order(id, { client }): Promise<void> {
    const transaction = { do: [{ put: 'order', value: 'paid' }] };
    const job = await jobs(client).service(Depot).ship({}, { id, transaction });
    await job.cancel();
  },
});
