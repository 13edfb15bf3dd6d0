import type { Prng } from '../../../src/base/index.js';
import {
  definePartitioned,
  implementPartitioned,
  type PartitionHandlers,
  type PartitionResult,
} from '../../../src/partitions/index.js';
import { bidiStream, clientStream, type Implementation, serverStream, unary } from '../../../src/rpc/index.js';
import type { Host, Ownership, Ownerships, Receipt } from './ownerships.js';

export const LEASE_MS = 2_000;
export const HOOK_TIMEOUT_MS = 2_000;

/** Each number in an input is the duration of some work, in milliseconds. */
const METHODS = {
  write: unary<number, Receipt>(),
  read: unary<number, Receipt>({ idempotent: true }),
  /** Calls the first partition of `path`, which calls the next. The last one calls all. */
  relay: unary<{ path: number[]; workMs: number }, Receipt>(),
  /** Writes once for each number. */
  dictate: serverStream<number[], Receipt>(),
  /** Counts up for ever. */
  count: serverStream<number, Receipt & { number: number }>({ resume: (_first, last) => last.number + 1 }),
  upload: clientStream<number, Receipt>(),
  converse: bidiStream<number, Receipt>(),
};

export function defineLedger(count: number) {
  return definePartitioned('ledger', METHODS, { count });
}

export type Ledger = ReturnType<typeof defineLedger>;

export interface LedgerHost extends Host {
  /** Waits on the process's clock, so never ends in a killed process. */
  sleep(ms: number): Promise<void>;
}

export interface LedgerWorld {
  readonly ledger: Ledger;
  readonly ownerships: Ownerships;
  readonly random: Prng;
  /** The probability that a hook throws, hangs or ends after its timeout. */
  readonly hookFaultRate: number;
}

/** A service that reports everything that it does to `world.ownerships`. */
export function ledgers(world: LedgerWorld, host: LedgerHost): Implementation {
  const { ledger, ownerships } = world;
  return implementPartitioned(ledger, {
    leaseMs: LEASE_MS,
    hookTimeoutMs: HOOK_TIMEOUT_MS,
    moveWaitMs: 1_000,
    async open(partition): Promise<Ownership> {
      // Promises of a killed process may still settle.
      if (!host.isAlive) await never();
      const ownership = ownerships.beginOpen(host, partition);
      await runHook(world, host);
      ownership.phase = 'open';
      return ownership;
    },
    async close(ownership) {
      if (!host.isAlive) await never();
      ownerships.beginClose(ownership);
      await runHook(world, host);
      ownership.phase = 'closed';
    },
    handlers: handlersOf(world, host),
  });
}

async function runHook({ random, hookFaultRate }: LedgerWorld, host: LedgerHost): Promise<void> {
  const fault = random.chance(hookFaultRate) ? HOOK_FAULTS[random.int(HOOK_FAULTS.length)] : undefined;
  await host.sleep(random.int(random.chance(0.15) ? 600 : 40));
  if (fault === 'throws') throw new Error('the hook has failed');
  if (fault === 'hangs') await never();
  if (fault === 'is late') await host.sleep(HOOK_TIMEOUT_MS + random.int(2_000));
}

function handlersOf(
  { ledger, ownerships }: LedgerWorld,
  host: LedgerHost,
): PartitionHandlers<typeof METHODS, Ownership> {
  const work = async (ownership: Ownership, workMs: number, isWrite: boolean): Promise<Receipt> => {
    if (workMs > 0) await host.sleep(workMs);
    if (!host.isAlive || ownership === undefined) await never();
    ownerships.use(ownership);
    return ownerships.receipt(ownership, isWrite);
  };
  return {
    write(ownership, workMs) {
      ownerships.beginCall(ownership);
      return work(ownership, workMs, true);
    },
    read(ownership, workMs) {
      ownerships.beginCall(ownership);
      return work(ownership, workMs, false);
    },
    async relay(ownership, { path: [partition, ...path], workMs }, { client }) {
      ownerships.beginCall(ownership);
      await work(ownership, workMs, false);
      if (partition === undefined) receiveAll(ownerships, await ledger.all(client).read(0));
      else ownerships.receive(partition, await ledger.at(client, { partition }).relay({ path, workMs }));
      return await work(ownership, 0, true);
    },
    async *dictate(ownership, durations) {
      ownerships.beginCall(ownership);
      for (const workMs of durations) yield await work(ownership, workMs, true);
    },
    async *count(ownership, first) {
      ownerships.beginCall(ownership);
      for (let number = first; ; number += 1) yield { ...(await work(ownership, 200, false)), number };
    },
    async upload(ownership, durations) {
      ownerships.beginCall(ownership);
      for await (const workMs of durations) await work(ownership, workMs, true);
      return await work(ownership, 0, true);
    },
    async *converse(ownership, durations) {
      ownerships.beginCall(ownership);
      for await (const workMs of durations) yield await work(ownership, workMs, true);
    },
  };
}

/** Checks the replies of a scatter, and throws its first error. */
export function receiveAll(ownerships: Ownerships, results: readonly PartitionResult<Receipt>[]): void {
  for (const result of results) if (result.ok) ownerships.receive(result.partition, result.value);
  for (const result of results) if (!result.ok) throw result.error;
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}

const HOOK_FAULTS = ['throws', 'hangs', 'is late'] as const;
