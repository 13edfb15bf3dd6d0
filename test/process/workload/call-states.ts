/** The states in which a call waits before it can send its input. A source that flows meanwhile must lose nothing. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterClient, ClusterClientOptions } from '../../../src/index.js';
import type { CallPlan, CallState } from './plan.js';
import type { PlannedCall } from './planned-call.js';
import { slotHolders } from './rounds.js';
import { Identity } from './service.js';

/** Each function makes the prepared calls on a new client, and returns how many of them have reached its state. */
export const START_IN_STATE: Record<CallState, (calls: readonly PlannedCall[], driver: CallDriver) => Promise<number>> =
  {
    async cold(calls, driver) {
      const client = await driver.connect();
      driver.run(calls, client);
      await microtasks();
      const connecting = client.stats().workers.filter(({ connection }) => connection === 'connecting');
      return connecting.reduce((sum, { outstanding }) => sum + outstanding, 0);
    },

    async idle(calls, driver) {
      const client = await driver.connect();
      await client.service(Identity).callerExpiry();
      await sleep(IDLE_MS);
      driver.run(calls, client);
      await microtasks();
      // Only a call that waits for a ping counts both as waiting and as a worker's load.
      const { waiting, workers } = client.stats();
      const load = workers.reduce((sum, { outstanding }) => sum + outstanding, 0);
      return Math.min(waiting, load);
    },

    async queued(calls, driver) {
      const client = await driver.connect();
      const holders = await driver.prepare(slotHolders());
      driver.run(holders, client);
      await driver.waitFor('calls to occupy the slots', holders, ({ handler }) => handler !== undefined);
      driver.run(calls, client);
      await driver.waitFor('calls to queue', calls, () => client.stats().waiting >= calls.length);
      await sleep(HOLD_MS);
      const { waiting } = client.stats();
      for (const holder of holders) holder.cancel();
      return waiting;
    },

    async intercepted(calls, driver) {
      const released = Promise.withResolvers<void>();
      let waiting = 0;
      const client = await driver.connect({
        interceptors: [
          (next) => async (request) => {
            waiting += 1;
            await released.promise;
            return next(request);
          },
        ],
      });
      driver.run(calls, client);
      await sleep(HOLD_MS);
      released.resolve();
      return waiting;
    },
  };

export interface CallDriver {
  connect(options?: Partial<ClusterClientOptions>): Promise<ClusterClient>;
  prepare(plans: readonly CallPlan[]): Promise<PlannedCall[]>;
  /** Makes all calls synchronously. */
  run(calls: readonly PlannedCall[], client: ClusterClient): void;
  waitFor(what: string, calls: readonly PlannedCall[], isDone: (call: PlannedCall) => boolean): Promise<void>;
}

/** Lets the calls proceed as far as they can without receiving a packet. */
function microtasks(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}

const IDLE_MS = 1_100;
/** Enough for a flowing source to end. If a busy machine needs longer, the round only becomes easier. */
const HOLD_MS = 200;
