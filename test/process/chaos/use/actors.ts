import { decodeState } from '../../../../src/actors/store.js';
import type { Prng } from '../../../../src/base/index.js';
import type { ClusterClient } from '../../../../src/index.js';
import type { Failures } from './failures.js';
import { List } from './services.js';

/** The items of each actor, by key. */
export type Lists = ReadonlyMap<string, readonly number[]>;

/**
 * Actors to which clients append numbers. Within a history, an actor's list only grows. A new history continues the restored
 * list, and nothing that the restore has discarded may return.
 */
export class ActorUse {
  succeeded = 0;
  private begun = 0;
  private history: History = { lists: new Map(), discarded: new Set() };
  private readonly failures: Failures;
  private readonly onWrong: (message: string) => void;

  constructor(failures: Failures, onWrong: (message: string) => void) {
    this.failures = failures;
    this.onWrong = onWrong;
  }

  /** Calls a random actor. It never rejects. */
  async use(client: ClusterClient, random: Prng): Promise<void> {
    await this.append(client, KEYS[random.int(KEYS.length)] ?? '', 300 + random.float() ** 2 * 8_000);
  }

  /** Calls every actor once, and returns whether all have answered. */
  async callAll(client: ClusterClient): Promise<boolean> {
    const answers = await Promise.all(KEYS.map((key) => this.append(client, key, ANSWER_MS)));
    return answers.every(Boolean);
  }

  /** Reads the states that were saved up to a revision. */
  async readLists(operator: ClusterClient, revision: number): Promise<Lists> {
    const lists = new Map<string, readonly number[]>();
    for await (const { key, value } of operator.metadata.entries({ prefix: STATES }, { revision })) {
      lists.set(key.slice(STATES.length), decodeState(value).state as number[]);
    }
    return lists;
  }

  beginHistory(restored: Lists): void {
    const discarded = new Set([...this.history.discarded, ...[...this.history.lists.values()].flat()]);
    for (const item of [...restored.values()].flat()) discarded.delete(item);
    this.history = { lists: new Map(restored), discarded };
  }

  private async append(client: ClusterClient, key: string, timeoutMs: number): Promise<boolean> {
    this.begun += 1;
    const item = this.begun;
    const { history } = this;
    const before = history.lists.get(key) ?? [];
    let list: readonly number[];
    try {
      list = await List.at(client, key).append(item, { timeoutMs });
    } catch (error) {
      this.failures.add(error);
      return false;
    }
    this.succeeded += 1;
    const wrong = findWrong(history, key, before, list);
    // A call that outlives its history may have been served by either.
    const isOfNext = history !== this.history && findWrong(this.history, key, [], list) === undefined;
    if (wrong !== undefined && !isOfNext) this.onWrong(`the actor ${key} ${wrong}, when it appended ${item}`);
    if (list.length > (history.lists.get(key)?.length ?? 0)) history.lists.set(key, list);
    return true;
  }
}

/**
 * Returns what is wrong with a list that an actor has returned.
 *
 * @param before the longest list that it had returned when the call began
 */
export function findWrong(
  { lists, discarded }: History,
  key: string,
  before: readonly number[],
  list: readonly number[],
): string | undefined {
  const returned = list.find((item) => discarded.has(item));
  if (returned !== undefined) return `has overwritten its restored state: it still had the item ${returned}`;
  const lost = (lists.get(key) ?? []).find((item, at) => (at < list.length || at < before.length) && list[at] !== item);
  if (lost !== undefined) return `has lost the item ${lost}`;
  if (new Set(list).size < list.length) return 'has executed a call twice';
  return undefined;
}

interface History {
  /** The longest list that each actor has returned, or was restored with. */
  readonly lists: Map<string, readonly number[]>;
  /** The items of earlier histories that this one does not continue. */
  readonly discarded: ReadonlySet<number>;
}

const KEYS = Array.from({ length: 12 }, (_, index) => `a${index}`);
const STATES = 'flotilla/actors/list/state/';
const ANSWER_MS = 3_000;
