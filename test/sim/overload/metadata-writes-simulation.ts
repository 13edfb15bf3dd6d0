import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/index.js';
import { metadataOf, SimulatedCluster } from '../cluster/simulated-cluster.js';

export const FAULTS = ['slowDisks', 'stalledDisks', 'killedLeader', 'pausedLeader', 'expiredSessions'] as const;

/** Clients write at a steady rate without awaiting their writes, and a fault begins meanwhile. */
export interface WriteProgram {
  readonly fault: (typeof FAULTS)[number];
  /** Between 0 and 1. Scales the disks' latency, or the duration of a stall or pause. */
  readonly severity: number;
  readonly clients: number;
  /** Each client writes this many keys round-robin. */
  readonly keys: number;
  readonly perSecond: number;
  readonly sizeBytes: number;
  readonly timeoutMs: number;
}

/** Runs a generated program with and without load shedding. Throws if an invariant is violated. */
export async function simulateWrites(seed: number, given: Partial<WriteProgram> = {}): Promise<void> {
  const random = new Prng(`writes ${seed}`);
  const pick = <Value>(...values: Value[]): Value => values[random.int(values.length)]!;
  const program: WriteProgram = {
    fault: FAULTS[seed % FAULTS.length]!,
    severity: random.float(),
    clients: pick(1, 1, 3),
    perSecond: pick(20, 50),
    sizeBytes: pick(10, 500, 2_000),
    timeoutMs: pick(1_000, 3_000, 10_000),
    keys: pick(1, 1_000),
    ...given,
  };
  const shedding = await countSuccesses(seed, program, true);
  const plain = await countSuccesses(seed, program, false);
  expect(shedding, `shedding does no harm in ${JSON.stringify(program)}`).to.be.at.least(0.9 * plain);
}

export async function countSuccesses(seed: number, program: WriteProgram, loadShedding: boolean): Promise<number> {
  const cluster = new SimulatedCluster(`writes ${seed}`, { rpc: { loadShedding } }, 2 ** 20);
  const directors = await cluster.directors(3);
  const clients = Array.from({ length: program.clients }, (_, at) => cluster.client(`c${at}`));
  await cluster.run(Promise.all(clients.map(({ metadata }) => metadata.put('key', ''))));
  cluster.clock.setTimer(500, () => beginFault(cluster, directors, program));

  /** The revisions of one client's writes to one key. */
  const writes = new Map<string, Promise<number | undefined>[]>();
  for (let at = 0; at < program.perSecond * SECONDS; at += 1) {
    const { metadata } = clients[at % clients.length]!;
    const put = metadata.put(`key ${at % program.keys}`, new Uint8Array(program.sizeBytes), {
      timeoutMs: program.timeoutMs,
    });
    writes
      .getOrInsert(`${at % clients.length} ${at % program.keys}`, [])
      .push(put.then(({ revision }) => revision).catch(() => undefined));
    await cluster.clock.advance(1_000 / program.perSecond);
  }

  let successes = 0;
  for (const ofKey of writes.values()) {
    const revisions = (await cluster.run(Promise.all(ofKey))).filter((revision) => revision !== undefined);
    const overtaken = revisions.filter((revision, at) => revision >= (revisions[at + 1] ?? Number.POSITIVE_INFINITY));
    expect(overtaken, `writes keep their order in ${JSON.stringify(program)}`).to.deep.equal([]);
    successes += revisions.length;
  }
  expect(successes, 'the writes before the fault succeed').to.be.above(0);
  return successes;
}

function beginFault(
  cluster: SimulatedCluster,
  directors: Director[],
  { fault, severity }: Pick<WriteProgram, 'fault' | 'severity'>,
): void {
  const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading)!;
  const disks = directors.map((director) => cluster.diskOf(director));
  const afterwards = (end: () => void) => cluster.clock.setTimer(severity * 7_000, end);
  switch (fault) {
    case 'slowDisks':
      for (const disk of disks) Object.assign(Reflect.get(disk, 'options'), { latencyMs: () => severity * 800 });
      return;
    case 'stalledDisks':
      for (const disk of disks) {
        disk.isStalled = true;
        afterwards(() => Object.assign(disk, { isStalled: false }));
      }
      return;
    case 'killedLeader':
      cluster.kill(leader);
      return;
    case 'pausedLeader':
      cluster.pause(leader);
      afterwards(() => cluster.resume(leader));
      return;
    case 'expiredSessions': {
      // Several writes should be in flight when their session ends.
      beginFault(cluster, directors, { fault: 'slowDisks', severity: severity / 8 });
      const store = metadataOf(leader);
      for (const { id } of store.machine.leases()) void store.execute({ type: 'revokeLease', lease: id });
    }
  }
}

const SECONDS = 6;
