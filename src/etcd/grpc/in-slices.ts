import { type Clock, loopBudget } from '../../base/index.js';
import { nextIteration } from '../../system/index.js';

/**
 * Passes on the requests of a stream, and yields to other clients whenever decoding and handling them has used up a
 * slice of the event-loop budget. The wait for the next request does not count.
 */
export async function* inSlices<Request>(
  requests: AsyncGenerator<Request, void, undefined>,
  clock: Clock,
): AsyncGenerator<Request, void, undefined> {
  const budget = loopBudget(clock, 'data');
  let spentMs = 0;
  try {
    for (;;) {
      let startMs = clock.nowMs();
      // A request that has already arrived is decoded within this call.
      const next = requests.next();
      spentMs += clock.nowMs() - startMs;
      const { done, value } = await next;
      if (done === true) return;
      startMs = clock.nowMs();
      yield value;
      spentMs += clock.nowMs() - startMs;
      if (spentMs < budget.sliceMs('etcdRequests')) continue;
      budget.spend('etcdRequests', spentMs);
      spentMs = 0;
      await nextIteration();
    }
  } finally {
    await requests.return();
  }
}
