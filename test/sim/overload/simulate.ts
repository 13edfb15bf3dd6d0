import { Prng } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import {
  CAPACITY,
  failures,
  goodput,
  KINDS,
  type Kind,
  type LoadedCall,
  LoadedCluster,
  latencyOf,
} from './loaded-cluster.js';

export interface Scenario {
  readonly kind: Kind;
  /** The offered load, as a multiple of the capacity. */
  readonly load: number;
  readonly workers: number;
  readonly clients: number;
  /** Whether each call has its own fairness key, as behind a gateway with many users. */
  readonly hasKeys: boolean;
}

/** Consecutive seeds cover all kinds of method. */
export function scenarioOf(seed: number): Scenario {
  const random = new Prng(`overload ${seed}`);
  const kind = KINDS[(seed - 1) % KINDS.length]!;
  return {
    kind,
    load: [1.5, 3, 10][random.int(3)]!,
    workers: kind === 'actor' ? 1 : 1 + random.int(2),
    clients: [1, 3, 12][random.int(3)]!,
    hasKeys: random.int(4) === 0,
  };
}

/**
 * Offers half the capacity, an overload, half the capacity again, and a burst. Another method gets a steady load throughout.
 *
 * @throws Error whose message begins with the violated invariant
 */
export async function simulateOverload(seed: number, scenario = scenarioOf(seed)): Promise<void> {
  const { kind, load, workers, hasKeys } = scenario;
  const loaded = await LoadedCluster.start(`overload ${seed}`, workers);
  const clients: ClusterClient[] = [];
  for (let count = 0; count < scenario.clients; count += 1) clients.push(await loaded.client(`c${count % 2}`));
  const capacity = workers * CAPACITY;
  const call = (): LoadedCall => {
    const options = hasKeys ? { fairnessKey: `user ${loaded.calls.length}` } : {};
    return loaded.call(clients[loaded.random.int(clients.length)]!, kind, options);
  };
  const phase = async (multiple: number, durationMs: number): Promise<LoadedCall[]> => {
    const calls = loaded.offer(multiple * capacity, durationMs, call);
    await loaded.cluster.clock.advance(durationMs);
    return calls;
  };
  const check = (holds: boolean, invariant: string, detail: string): void => {
    if (!holds) throw new Error(`${invariant}: ${detail} (seed ${seed}: ${JSON.stringify(scenario)})`);
  };

  loaded.call(clients[0]!, kind, { timeoutMs: 30_000 });
  await loaded.finish();
  const before = await phase(0.5, 1_000);
  await phase(load, ONSET_MS);
  const others = loaded.offer(10, STEADY_MS, () => loaded.call(clients[0]!, 'cheap'));
  await phase(load, STEADY_MS);
  const endMs = loaded.nowMs;
  await phase(0.5, RECOVERY_MS);
  const after = await phase(0.5, 1_000);
  await loaded.finish(500);
  const burst = loaded.burst(5 * capacity, clients[0]!, kind, { timeoutMs: 5_200 });
  await loaded.finish();

  for (const { id, runs, deadlineMs, error } of loaded.calls) {
    const lateMs = Math.max(...runs.flatMap((run) => [run.atMs - deadlineMs, Math.abs(run.deadlineMs - deadlineMs)]));
    check(lateMs <= TRANSIT_MS, 'deadlines hold', `the handler of call ${id} is off by ${lateMs} ms`);
    check(runs.length <= (error?.maybeExecuted === false ? 0 : 1), 'no work is added', `call ${id} ran too often`);
  }
  const share =
    goodput(
      loaded.calls.filter((one) => !others.includes(one)),
      endMs - STEADY_MS,
      endMs,
    ) / capacity;
  check(share >= 0.85, 'goodput holds', `${Math.round(100 * share)} % of the capacity succeeded`);
  check(failures(others).length === 0, 'others are served', `${failures(others)[0]}`);
  check(slowest(others) <= 200, 'others are served', `one took ${slowest(others)} ms`);
  check(failures(after).length === 0, 'calls recover', `${failures(after)[0]}`);
  check(slowest(after) <= slowest(before) + 100, 'calls recover', `one took ${slowest(after)} ms`);
  check(failures(burst).length === 0, 'bursts succeed', `${failures(burst)[0]}`);
}

function slowest(calls: readonly LoadedCall[]): number {
  return Math.max(...calls.map(latencyOf));
}

const ONSET_MS = 4_000;
const STEADY_MS = 3_000;
const RECOVERY_MS = 2_000;
/** A server cannot know the shortest one-way delay, and allows for clock drift. */
const TRANSIT_MS = 10;
