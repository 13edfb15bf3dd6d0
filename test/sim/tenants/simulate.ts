/** Generated programs in which a light tenant shares a cluster with heavy ones. Each runs with and without shedding. */
import { Prng } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { ClusterCallOptions } from '../../../src/rpc/index.js';
import {
  CAPACITY,
  goodput,
  type Kind,
  type LoadedCall,
  LoadedCluster,
  TIMEOUT_MS,
} from '../overload/loaded-cluster.js';

export interface TenantProgram {
  readonly kind: Kind;
  /** What distinguishes the light tenant's calls from the others. */
  readonly boundary: 'certificate' | 'key' | 'filter';
  /** Whether the heavy tenants send too many calls, too many slow ones, or calls that hang until their deadline. */
  readonly trouble: 'flood' | 'slow' | 'hang';
  /** The number of their keys. With 0, each call has its own. */
  readonly heavyKeys: number;
  /** Their load, as a multiple of the capacity. */
  readonly load: number;
  /** How many calls the light tenant sends together. */
  readonly burst: number;
}

const ORDERED: readonly Kind[] = ['serial', 'serialPerKey', 'batched', 'actor', 'actorComputing'];
const COMPUTING: readonly Kind[] = ['computing', 'computingStream', 'computingLimited'];
export const TENANT_KINDS: readonly Kind[] = [...ORDERED, ...COMPUTING, 'limited', 'cancellable'];

/** Consecutive seeds cover all kinds of method. */
export function programOf(seed: number): TenantProgram {
  const random = new Prng(`tenants ${seed}`);
  const pick = <Value>(...values: Value[]): Value => values[random.int(values.length)]!;
  const kind = TENANT_KINDS[seed % TENANT_KINDS.length]!;
  const boundary = pick<TenantProgram['boundary']>('certificate', 'key', kind.startsWith('actor') ? 'key' : 'filter');
  const trouble = pick<TenantProgram['trouble']>('flood', 'slow', COMPUTING.includes(kind) ? 'hang' : 'slow');
  // Among countless keys, the share of each is less than one call.
  const heavyKeys = pick(1, 2, boundary === 'key' ? 1 : 0);
  return {
    kind,
    boundary,
    trouble,
    heavyKeys,
    load: trouble === 'hang' ? pick(0.2, 0.4) : pick(1.5, 3, 6),
    burst: pick(1, 2, 4),
  };
}

/** @throws Error whose message begins with the violated invariant */
export async function simulateTenants(seed: number, program = programOf(seed)): Promise<Record<string, number>> {
  const control = await play(seed, program, false);
  const run = await play(seed, program, true);
  const check = (holds: boolean, invariant: string, detail: string): void => {
    if (!holds) throw new Error(`${invariant}: ${detail} (seed ${seed}: ${JSON.stringify(program)})`);
  };

  const lost = run.light.filter(({ error }, at) => error !== undefined && control.light[at]!.error === undefined);
  check(lost.length === 0, 'light tenants lose nothing', `${lost.length} calls failed with ${lost[0]?.error}`);
  check(run.goodput >= 0.9 * control.goodput, 'shedding pays', `${run.goodput} against ${control.goodput} calls/s`);
  if (ORDERED.includes(program.kind)) {
    for (const ids of [...run.startsByTenant, ...control.startsByTenant]) {
      const at = ids.findIndex((id, index) => id < (ids[index - 1] ?? 0));
      check(at < 0, 'calls keep their order', `call ${ids[at]} started after call ${ids[at - 1]}`);
    }
  }
  return { protected: control.light.filter(({ error }) => error === undefined).length, shed: run.shed };
}

async function play(seed: number, program: TenantProgram, loadShedding: boolean) {
  const { kind, boundary, trouble, heavyKeys, load, burst } = program;
  const hasFilters = boundary === 'filter';
  const loaded = await LoadedCluster.start(`tenants ${seed}`, hasFilters ? 2 : 1, { rpc: { loadShedding, lanes: 1 } });
  const heavyClient = await loaded.client('heavy');
  const lightClient = boundary === 'certificate' ? await loaded.client('light') : heavyClient;
  const tenantOf = new Map<number, string>();
  const send = (client: ClusterClient, worker: string, options: ClusterCallOptions): LoadedCall => {
    const call = loaded.call(client, kind, hasFilters ? { filter: `name=${worker}`, ...options } : options);
    tenantOf.set(call.id, `${worker} ${options.fairnessKey}`);
    return call;
  };
  send(heavyClient, 'w1', { timeoutMs: 30_000 });
  send(lightClient, 'w2', { timeoutMs: 30_000 });
  await loaded.finish();

  const size = trouble === 'slow' ? slowSize(program) : 1;
  let sent = 0;
  const sendHeavy = (): LoadedCall => {
    const call = send(heavyClient, 'w1', { fairnessKey: `key ${sent++ % (heavyKeys || Number.POSITIVE_INFINITY)}` });
    return Object.assign(call, { size, hangs: trouble === 'hang' });
  };
  const sendBursts = (count: number, call: () => unknown): void => {
    for (let atMs = loaded.random.int(TIMEOUT_MS); atMs < DURATION_MS; atMs += TIMEOUT_MS) {
      loaded.cluster.clock.setTimer(atMs, () => Array.from({ length: count }, call));
    }
  };
  if (trouble === 'hang') sendBursts(load * CAPACITY, sendHeavy);
  else loaded.offer((load * CAPACITY) / size, DURATION_MS, sendHeavy);
  const light: LoadedCall[] = [];
  // The limit of a key spans all filters.
  const lightKey = boundary === 'key' || kind === 'serialPerKey' ? 'light' : 'key 0';
  sendBursts(burst * spareFactor(program), () => light.push(send(lightClient, 'w2', { fairnessKey: lightKey })));
  const startMs = loaded.nowMs;
  await loaded.finish(DURATION_MS);
  return {
    light,
    goodput: goodput(loaded.calls, startMs, startMs + DURATION_MS + TIMEOUT_MS),
    shed: loaded.calls.filter(({ error }) => error?.reason === 'OVERLOADED').length,
    startsByTenant: [...new Set(tenantOf.values())].map((name) =>
      loaded.started.filter((id) => tenantOf.get(id) === name),
    ),
  };
}

/** The light tenant sends more if the others leave its worker idle, entirely or for more than half of the time. */
function spareFactor({ boundary, trouble }: TenantProgram): number {
  if (boundary === 'filter') return 10;
  return trouble === 'hang' ? 6 : 1;
}

/** A running call is never interrupted, so the light tenant must have time to wait for those that take its slots. */
function slowSize({ kind, boundary, heavyKeys, burst }: TenantProgram): number {
  const hasFiveSlots = kind === 'batched' || kind === 'limited' || kind === 'cancellable';
  const callsAhead = boundary === 'filter' ? 1 : burst * Math.max(1, heavyKeys) + 1;
  return Math.max(1, (hasFiveSlots ? 7 : 35) / callsAhead);
}

const DURATION_MS = 5 * TIMEOUT_MS;
