/** Entry point of the grpc-js server and client of the `overload` suite. */
import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises';
import { type handleUnaryCall, type ServiceError, status } from '@grpc/grpc-js';
import { Piscina } from 'piscina';
import { RpcError } from '../../../src/base/index.js';
import { serveRequests } from '../../harness/child.js';
import { openChannel } from '../grpc-js/client.js';
import { listen } from '../grpc-js/server.js';
import type { Payload } from '../grpc-js/service.js';
import { loadRequests, type WorkCall } from './load-requests.js';
import { compute, type Member } from './workloads.js';

type Handler = (signal: AbortSignal) => Promise<unknown>;

const EMPTY: Payload = { p: Buffer.alloc(0) };
// Only the kind of a failure is counted, so the client need not pay for a second error per call.
const TIMED_OUT = RpcError.of('DEADLINE', 'the deadline has passed');
let work: WorkCall;

serveRequests({
  startServer: async (member: Member) => {
    const { port } = await listen(member.tls, { Call: withSlots(member.slots, handlerOf(member)) });
    return `127.0.0.1:${port}`;
  },
  startClient: async ({ address, tls }: Member) => {
    const client = await openChannel(address, tls);
    work = (timeoutMs) =>
      new Promise((resolve, reject) => {
        client.Call?.(EMPTY, { deadline: Date.now() + timeoutMs }, (error: ServiceError | null) => {
          if (error === null) resolve(null);
          else reject(error.code === status.DEADLINE_EXCEEDED ? TIMED_OUT : error);
        });
      });
  },
  ...loadRequests((timeoutMs) => work(timeoutMs)),
});

function handlerOf({ workload, slots, workMs }: Member): Handler {
  if (workload === 'compute') return async () => compute(workMs);
  if (workload === 'limited') return (signal) => sleep(workMs, null, { signal });
  const filename = new URL('./workloads.js', import.meta.url).href;
  const pool = new Piscina({ filename, name: 'compute', minThreads: slots, maxThreads: slots });
  // With a signal, piscina would replace the thread of each call that is cancelled while it runs.
  return () => pool.run(workMs);
}

/** Puts a FIFO semaphore before the handler. A call that is cancelled or expires leaves the queue. */
function withSlots(slots: number, handler: Handler): handleUnaryCall<Payload, Payload> {
  const waiting = new Set<() => Promise<void>>();
  let busySlots = 0;
  const serveWaiting = async (): Promise<void> => {
    busySlots += 1;
    for (const run of waiting) {
      waiting.delete(run);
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
    waiting.add(run);
    call.once('cancelled', () => waiting.delete(run));
    if (busySlots < slots) void serveWaiting();
  };
}
