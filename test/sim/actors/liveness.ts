import { Prng, RpcError } from '../../../src/base/index.js';
import { Scripted, ScriptedCluster } from './scripted.js';

/** Checks for one seed that calls make progress alongside a backlog, in a deadlock, and after an outage of the store. */
export async function simulateLiveness(seed: number): Promise<void> {
  const random = new Prng(`liveness of actors ${seed}`);
  const leaseMs = 15_000 + random.int(15_000);
  const cluster = new ScriptedCluster<number>(`liveness ${seed}`, { rpc: { callsPerPeerMax: 32 } });
  await cluster.start(1 + random.int(3), { state: () => 0, leaseMs });
  const keys = Array.from({ length: 2 + random.int(10) }, (_, index) => `${seed}/${index}`);
  const saveAll = (when: string, timeoutMs: number) =>
    cluster
      .run(Promise.all(keys.map((key) => cluster.call(key, (actor) => actor.save(1), timeoutMs))))
      .catch((error) => {
        throw new Error(`actors are unavailable ${when}: ${error}`);
      });

  const database = Promise.withResolvers<void>();
  const backlog = Promise.allSettled(
    Array.from({ length: 50 + random.int(50) }, () => cluster.call('hot', () => database.promise)),
  );
  await cluster.pass(1_000);
  await saveAll('alongside a backlog', 1_000);
  database.resolve();
  await cluster.run(backlog);

  await checkDeadlocks(cluster, keys, random);

  const director = cluster.nodes[0] as object;
  const heal = cluster.isolate(director, cluster.workers);
  cluster.pause(director);
  await cluster.pass(random.int(3 * leaseMs));
  cluster.resume(director);
  heal();
  // The workers' reconnect backoff.
  await cluster.pass(6_000);
  await saveAll('after an outage', 1_000);
}

/** Each actor calls a random one. Exactly one call per cycle must fail. */
async function checkDeadlocks(cluster: ScriptedCluster<number>, keys: readonly string[], random: Prng): Promise<void> {
  const targets = keys.map(() => random.int(keys.length));
  const cycles = targets.filter((target, first) => {
    let at = target;
    for (let step = 0; step < keys.length && at > first; step += 1) at = targets[at] as number;
    return at === first;
  });
  const calls = keys.map((key, index) => {
    const target = keys[targets[index] as number] as string;
    return cluster
      .call(
        key,
        (_, { client }) => cluster.sleep(50 + random.int(500)).then(() => Scripted.at(client, target).get()),
        2_000,
      )
      .then(
        () => [],
        (error) => [RpcError.from(error).reason],
      );
  });
  const reasons = (await cluster.run(Promise.all(calls))).flat();
  if (reasons.join() !== cycles.map(() => 'ACTOR_CYCLE').join()) {
    throw new Error(`${cycles.length} deadlocks ended with the errors [${reasons}]`);
  }
}
