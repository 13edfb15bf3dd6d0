import { type ActorStore, defineActor, implementActor } from '../../../src/actors/index.js';
import { type Prng, RpcError } from '../../../src/base/index.js';
import { type Implementation, serverStream, unary } from '../../../src/rpc/index.js';
import type { SimulatedClock, SimulatedProcess } from '../../../src/testing/index.js';

/** The end of a journal: its length and its last id, or 0. */
export interface Tail {
  readonly length: number;
  readonly last: number;
}

const METHODS = {
  /** Returns the tail before the change. */
  append: unary<{ id: number; workMs: number }, Tail>(),
  /** Like `append`, from a stream that cannot resume. Its last message is the result. */
  dictate: serverStream<{ id: number; workMs: number }, Tail>(),
  /** Changes the state in place, and fails with `ABORTED` after some milliseconds. */
  spoil: unary<number, void>(),
  tail: unary<void, Tail>(),
  all: unary<void, readonly number[]>({ idempotent: true }),
  follow: serverStream<{ after: number }, Tail>(),
};
const RESUME = { resume: { follow: (_: unknown, { length }: Tail) => ({ after: length }) } };

/** A list of ids. */
export const Journal = defineActor('journal', METHODS, RESUME);
/** Version 2 adds `end`, another name for `tail`. */
export const NextJournal = defineActor('journal', { ...METHODS, end: METHODS.tail }, RESUME);

export const LEASE_MS = 2_000;

export function tailOf(ids: readonly number[]): Tail {
  return { length: ids.length, last: ids.at(-1) ?? 0 };
}

/**
 * @param process the worker's process
 * @param version 2 stores the ids negated, so that code which reads the wrong version breaks the history
 */
export function journals(process: () => SimulatedProcess, store?: ActorStore, version = 1): Implementation {
  const sign = version === 1 ? 1 : -1;
  const idsOf = (state: readonly number[]): number[] => state.map((id) => sign * id);
  const tail = ({ state }: { state: number[] }): Tail => tailOf(idsOf(state));
  const work = (ms: number) =>
    ms === 0 ? undefined : new Promise<void>((resolve) => void process().setTimer(ms, resolve));
  return implementActor(version === 1 ? Journal : (NextJournal as unknown as typeof Journal), {
    state: (): number[] => [],
    version,
    migrate: idsOf,
    store,
    leaseMs: LEASE_MS,
    idleMs: 1_500,
    handlers: {
      ...(version > 1 && { end: tail }),
      async append(journal, { id, workMs }) {
        const before = journal.state;
        await work(workMs);
        await journal.save([...before, sign * id]);
        return tailOf(idsOf(before));
      },
      async *dictate(journal, { id, workMs }) {
        yield tailOf([]);
        await work(workMs);
        const state = await journal.update((before) => [...before, sign * id]);
        yield tail({ state: state.slice(0, -1) });
      },
      async spoil({ state }, workMs) {
        state.push(0.5);
        await work(workMs);
        throw new RpcError('ABORTED', 'spoiled');
      },
      tail,
      all: ({ state }) => idsOf(state),
      async *follow(journal, { after }) {
        let length = after;
        for await (const state of journal.changes()) {
          while (length < state.length) yield tail({ state: state.slice(0, ++length) });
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
