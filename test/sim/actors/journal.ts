import { type ActorStore, defineActor, implementActor } from '../../../src/actors/index.js';
import type { Prng } from '../../../src/base/index.js';
import { type Implementation, serverStream, unary } from '../../../src/rpc/index.js';
import type { SimulatedClock, SimulatedProcess } from '../../../src/testing/index.js';

/** The end of a journal: its length and its last id, or 0. */
export interface Tail {
  readonly length: number;
  readonly last: number;
}

/** A list of ids. */
export const Journal = defineActor(
  'journal',
  {
    /** Returns the tail before the change. */
    append: unary<{ id: number; workMs: number }, Tail>(),
    tail: unary<void, Tail>(),
    all: unary<void, readonly number[]>({ idempotent: true }),
    follow: serverStream<{ after: number }, Tail>(),
  },
  { resume: { follow: (_, { length }) => ({ after: length }) } },
);

export const LEASE_MS = 2_000;

export function tailOf(ids: readonly number[]): Tail {
  return { length: ids.length, last: ids.at(-1) ?? 0 };
}

/** @param process the worker's process */
export function journals(process: () => SimulatedProcess, store?: ActorStore): Implementation {
  return implementActor(Journal, {
    state: (): readonly number[] => [],
    store,
    leaseMs: LEASE_MS,
    idleMs: 1_500,
    handlers: {
      async append(journal, { id, workMs }) {
        const before = journal.state;
        if (workMs > 0) await new Promise<void>((resolve) => void process().setTimer(workMs, resolve));
        await journal.save([...before, id]);
        return tailOf(before);
      },
      tail: ({ state }) => tailOf(state),
      all: ({ state }) => state,
      async *follow(journal, { after }) {
        let length = after;
        for await (const ids of journal.changes()) {
          while (length < ids.length) yield tailOf(ids.slice(0, ++length));
        }
      },
    },
  });
}

/** A user's database. While it is faulty, some saves arrive seconds late, also after their worker has seen them fail. */
export class Database {
  isFaulty = false;
  rejected = 0;
  private readonly rows = new Map<string, { token: number; state: Uint8Array | undefined }>();
  private readonly clock: SimulatedClock;
  private readonly random: Prng;

  constructor(clock: SimulatedClock, random: Prng) {
    this.clock = clock;
    this.random = random;
  }

  storeFor(process: () => SimulatedProcess): ActorStore {
    const request = <T>(mayFail: boolean, execute: () => T): Promise<T> =>
      new Promise((resolve, reject) => {
        const isLate = mayFail && this.isFaulty && this.random.chance(0.02);
        if (isLate && this.random.chance(0.5)) process().setTimer(50, () => reject(new Error('timeout')));
        this.clock.setTimer(1 + this.random.int(isLate ? 4_000 : 5), () => {
          const result = execute();
          process().receive(() => resolve(result));
        });
      });
    return {
      load: (key, token) => request(false, () => this.raise(key, token).state),
      save: (key, state, token) =>
        request(true, () => {
          const row = this.raise(key, token);
          const isAllowed = row.token === token || !this.checksTokens();
          if (isAllowed) row.state = state;
          else this.rejected += 1;
          return isAllowed;
        }),
    };
  }

  /** A mutant replaces this. */
  checksTokens(): boolean {
    return true;
  }

  private raise(key: string, token: number) {
    const row = this.rows.get(key) ?? { token, state: undefined };
    row.token = Math.max(row.token, token);
    this.rows.set(key, row);
    return row;
  }
}
