import { setImmediate as nextIteration } from 'node:timers/promises';
import { type handleUnaryCall, status } from '@grpc/grpc-js';
import type { Payload } from '../grpc-js/service.js';

export type Handler = (signal: AbortSignal) => Promise<unknown>;

export const TENANT_HEADER = 'tenant';
export const EMPTY: Payload = { p: Buffer.alloc(0) };

/** Puts a semaphore before the handler. A call that is cancelled or expires leaves the queue. */
export function withSlots(slots: number, handler: Handler): handleUnaryCall<Payload, Payload> {
  const waiting = new TenantQueues();
  let busySlots = 0;
  const serveWaiting = async (): Promise<void> => {
    busySlots += 1;
    for (let run = waiting.take(); run !== undefined; run = waiting.take()) {
      await run();
      // Lets the server send the reply and read cancellations before it computes again.
      await nextIteration();
    }
    busySlots -= 1;
  };
  return (call, callback) => {
    const run = async (): Promise<void> => {
      if (call.cancelled || Number(call.getDeadline()) <= Date.now())
        return callback({ code: status.DEADLINE_EXCEEDED });
      const cancellation = new AbortController();
      call.once('cancelled', () => cancellation.abort());
      await handler(cancellation.signal).then(() => callback(null, EMPTY), callback);
    };
    const queue = waiting.of(call.metadata.get(TENANT_HEADER).join());
    queue.add(run);
    call.once('cancelled', () => queue.delete(run));
    if (busySlots < slots) void serveWaiting();
  };
}

type WaitingCall = () => Promise<void>;

/** A FIFO queue for each tenant. They are served round-robin, like Flotilla's fairness keys. */
class TenantQueues {
  /** The tenant that was served most recently comes last. */
  private readonly queues = new Map<string, Set<WaitingCall>>();

  of(tenant: string): Set<WaitingCall> {
    const queue = this.queues.get(tenant) ?? new Set();
    this.queues.set(tenant, queue);
    return queue;
  }

  take(): WaitingCall | undefined {
    for (const [tenant, queue] of this.queues) {
      const [oldest] = queue;
      if (oldest === undefined) continue;
      queue.delete(oldest);
      this.queues.delete(tenant);
      this.queues.set(tenant, queue);
      return oldest;
    }
    return undefined;
  }
}
