import { type Burst, closedBurst } from '../../harness/burst.js';
import { type Message, makeOrder } from '../application/order.js';
import type { Echo } from '../application/stack.js';

export interface EchoJobs {
  readonly items: number;
  readonly callers: number;
  readonly durationMs: number;
}

/** Each caller submits an order as a job, and awaits it as the result before it submits the next. */
export function runEchoJobs(runJob: Echo<Message>, { items, callers, durationMs }: EchoJobs): Promise<Burst> {
  const order = makeOrder(items);
  const call = async (): Promise<void> => {
    const result = await runJob(order);
    if (result.items?.length !== items) throw new Error(`wrong result: ${JSON.stringify(result)}`);
  };
  return closedBurst(call, callers, durationMs);
}
