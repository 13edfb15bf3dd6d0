import type { ClientMachine } from './client-machine.js';
import { bestMajority, togetherSinceMs } from './majority.js';
import { type CallRecord, hasFailed, isIdempotent } from './use/calls.js';
import type { WorkerMachine } from './worker-machine.js';
import type { World } from './world.js';

/**
 * Finds a worker that should have served a failed call: the call was retryable, and the client could reach the worker
 * throughout.
 */
export function workerFor(world: World, call: CallRecord): WorkerMachine | undefined {
  const { method, client: name, startedMs, known, error, hasReplies } = call;
  if (!isIdempotent(call) || !hasFailed(call) || hasReplies === true) return undefined;
  // A stream stays at a silent worker for `rpc.silenceMs`, which is longer than most call timeouts.
  if (method === 'count' && error?.reason === 'DEADLINE') return undefined;
  // The attempts may have gone to twins that had taken the ids of the healthy workers and have exited since.
  if (world.twinListedMs >= startedMs) return undefined;
  const machine = world.clients.find(({ id }) => id === name) as ClientMachine;
  const { client } = machine;
  // The retry budget limits the client's retries, so that it does not overload the remaining workers.
  if (client === undefined || client.stats().retriesDenied > call.retriesDenied) return undefined;
  const present = client.workers().map(({ instance }) => instance as string);
  const majority = bestMajority(world);
  const healthy = world.workers.filter((worker) => {
    const instance = worker.worker?.instance ?? '';
    if (known.includes(instance) && present.includes(instance))
      return togetherSinceMs(world, [worker, machine]) < startedMs - CONNECTED_MS;
    // Directors have to notify the client of the worker first.
    const sinceMs = togetherSinceMs(world, [worker, machine, ...majority.directors]);
    return Math.max(sinceMs, majority.sinceMs) < startedMs - TOLD_MS && worker.hasJoined;
  });
  // A call moves to another worker when the previous ones are silent, but it may use up only two, or half of the pool.
  // Each takes almost a second, so at most three are required.
  const attempts = present.length < 6 ? 2 : 3;
  return present.length - healthy.length < attempts ? healthy[0] : undefined;
}

/**
 * Finds a ready worker that the client knew and could reach during a call of any kind, however slow it was, and whatever the
 * directors thought of it.
 */
export function reachableWorker(world: World, { client, startedMs }: CallRecord): WorkerMachine | undefined {
  const machine = world.clients.find(({ id }) => id === client) as ClientMachine;
  return world.workers.find((worker) => {
    const known = machine.known.get(worker.id);
    if (known === undefined || known.instance !== worker.worker?.instance || known.sinceMs > startedMs) return false;
    const sinceMs = Math.max(worker.runningSinceMs, machine.runningSinceMs, world.connectedSinceMs(worker, machine));
    if (worker.readySinceMs >= startedMs - CONNECTED_MS) return false;
    return sinceMs <= known.sinceMs || sinceMs < startedMs - CONNECTED_MS;
  });
}

/** The time in which a client reconnects to a worker: `reconnect.maxMs` and a handshake. */
const CONNECTED_MS = 5_500;
/** The time in which a worker registers, and a client is notified of it. */
const TOLD_MS = 10_000;
