import type { Prng } from '../../../../src/base/index.js';
import type { ClusterClient } from '../../../../src/index.js';
import { checkKvHistory, type KvOperation } from '../../../../src/testing/index.js';
import { type KvAnswer, KvHistory } from '../../../support/kv-history.js';
import { drawKvInput, executeKvInput, type KvCall } from '../../../support/kv-use.js';
import type { PatientClock } from '../patient-clock.js';
import type { Failures } from './failures.js';
import { readKeys } from './watches.js';

/** A client that reads and writes keys. */
export interface KeyUser {
  readonly name: string;
  /** The protocol that it uses. */
  readonly system: 'flotilla' | 'etcd';
  /** @throws RpcError which indicates whether the call may have been executed */
  execute(random: Prng, call: KvCall): Promise<KvAnswer>;
}

export function keyUserOf(client: ClusterClient, name: string): KeyUser {
  return { name, system: 'flotilla', execute: (random, call) => executeKvInput(client.metadata, random, call) };
}

/**
 * Reads and writes of several clients on shared keys. After some operations they move on to new keys, because short
 * histories are fast to check. The old keys are read again later, since no acknowledged write may be lost.
 */
export class KeyUse {
  begun = 0;
  succeeded = 0;
  /** The time of the last write by a client of each system. */
  readonly lastWriteMs = { flotilla: 0, etcd: 0 };
  /** The last revision at which a key was certainly changed. */
  lastRevision = 0;
  /** Keys for which the search for a valid order took too long. */
  readonly undecided = new Set<string>();
  /** The highest revision in any reply, and the highest one that former histories have shown. */
  private seenRevision = 0;
  private formerRevision = 0;
  /** The keys of former histories, which nobody changes. */
  private restored: Restored = { values: new Map(), unsettled: new Set() };
  private readonly chapters: Chapter[] = [];
  /** The clients and the keys on which they have a pending operation. */
  private readonly waiting = new Set<string>();
  private readonly clock: PatientClock;
  private readonly failures: Failures;
  private readonly onWrong: (message: string) => void;

  constructor(clock: PatientClock, failures: Failures, onWrong: (message: string) => void) {
    this.clock = clock;
    this.failures = failures;
    this.onWrong = onWrong;
  }

  /**
   * Performs one random operation, unless the client has one pending on that key, because the check is slow when many
   * operations on a key overlap. It never rejects.
   */
  async use(user: KeyUser, random: Prng): Promise<void> {
    const { name, system } = user;
    const chapter = this.chapter();
    const key = `${chapter.prefix}${random.int(KEYS)}`;
    const place = `${name} ${key}`;
    if (this.waiting.has(place)) return;
    this.waiting.add(place);
    this.begun += 1;
    const input = drawKvInput(random, chapter.known.get(key), `${name}-${this.begun}`);
    const operation = { client: name, key, input, invokedAt: performance.now(), isAlive: () => true };
    const pending = chapter.history.begin(operation);
    const timeoutMs = 300 + random.float() ** 2 * 8_000;
    const { lastRevision: acknowledgedRevision, formerRevision } = this;
    try {
      const answer = await user.execute(random, { key, input, timeoutMs });
      chapter.history.end(pending, answer, performance.now());
      this.succeeded += 1;
      const { output, revision } = answer;
      this.seenRevision = Math.max(this.seenRevision, revision);
      if (formerRevision > 0 && revision <= formerRevision) {
        this.onWrong(`${name} was told revision ${revision}, although a former history had reached ${formerRevision}`);
      }
      if (output.type === 'got') chapter.known.set(key, output.value);
      else {
        this.lastWriteMs[system] = this.clock.nowMs;
        const hasChanged = output.type === 'written' || output.type === 'swapped';
        if (hasChanged) this.lastRevision = Math.max(this.lastRevision, revision);
        if (hasChanged && revision <= acknowledgedRevision) {
          this.onWrong(
            `acknowledged writes were lost: ${name} wrote revision ${revision} after ${acknowledgedRevision}`,
          );
        }
      }
    } catch (error) {
      chapter.history.failed(pending, this.failures.add(error));
    } finally {
      this.waiting.delete(place);
    }
  }

  get pendingCount(): number {
    return this.waiting.size;
  }

  /** Checks the operations of the history that has ended, and continues with new keys. Returns the violations. */
  beginHistory(restored: ReadonlyMap<string, string>): Promise<string | undefined> {
    const chapters = this.chapters.splice(0);
    const unsettled = chapters.flatMap(({ history }) => history.waiting).filter(({ input }) => input.type !== 'get');
    this.restored = { values: restored, unsettled: new Set(unsettled.map(({ key }) => key)) };
    this.formerRevision = this.seenRevision;
    return this.checkOrder(chapters.map(({ history }) => [...history.close()]));
  }

  /** Reads all keys once more and checks all operations. None may be in flight. Returns the violations. */
  async check(client: ClusterClient): Promise<string | undefined> {
    const invokedAt = performance.now();
    const { values, revision } = await readKeys(client, PREFIX);
    const returnedAt = performance.now();
    for (const { prefix, history } of this.chapters) {
      for (let index = 0; index < KEYS; index += 1) {
        const key = `${prefix}${index}`;
        const last = { client: 'last', key, input: { type: 'get' }, invokedAt, isAlive: () => true } as const;
        history.end(history.begin(last), { output: { type: 'got', value: values.get(key) }, revision }, returnedAt);
        values.delete(key);
      }
    }
    return this.checkRestored(values) ?? (await this.checkOrder(this.chapters.map(({ history }) => history.close())));
  }

  private checkRestored(found: ReadonlyMap<string, string>): string | undefined {
    const { values, unsettled } = this.restored;
    const keys = [...values.keys(), ...found.keys()];
    const key = keys.find((each) => !unsettled.has(each) && values.get(each) !== found.get(each));
    return key && `${key} was restored as ${values.get(key)}, but is ${found.get(key)}`;
  }

  private async checkOrder(histories: readonly (readonly KvOperation[])[]): Promise<string | undefined> {
    for (const operations of histories) {
      const { verdict, keys, explanation } = checkKvHistory(operations, { stepsMax: STEPS_MAX });
      if (verdict === 'violated') return `the history is not linearizable: ${explanation}`;
      if (verdict === 'undecided') for (const key of keys) this.undecided.add(key);
      // The clients and the proxies live in this process too.
      await new Promise((resolve) => setImmediate(resolve));
    }
    return undefined;
  }

  private chapter(): Chapter {
    const current = this.chapters.at(-1);
    if (current !== undefined && current.history.size < CHAPTER_OPERATIONS) return current;
    const next = { prefix: `${PREFIX}${this.begun}/`, history: new KvHistory(), known: new Map() };
    this.chapters.push(next);
    return next;
  }
}

interface Restored {
  readonly values: ReadonlyMap<string, string>;
  /** Keys with a write that was in flight when the former history ended. It may have reached this one instead. */
  readonly unsettled: ReadonlySet<string>;
}

interface Chapter {
  readonly prefix: string;
  readonly history: KvHistory;
  /** What clients last read. */
  readonly known: Map<string, string | undefined>;
}

export const PREFIX = 'k/';
const KEYS = 3;
const CHAPTER_OPERATIONS = 150;
const STEPS_MAX = 100_000;
