import { RpcError } from '../../../../src/base/index.js';
import { KEY_PREFIX } from '../../whole/use/keys.js';
import { type History, textOf } from '../history.js';
import type { AppUser } from '../machines.js';
import { loop, sleep } from './loop.js';

/** A client's copy of the shared keys: one read, and the events of the watch that follows it. */
export interface Copy {
  readonly client: string;
  /** The history that answered the read. */
  readonly history: History;
  readonly afterRevision: number;
  readonly events: string[];
  readonly values: Map<string, string>;
  isOpen(): boolean;
}

/** Keeps two copies as the guide says, one of them with a slow reader. */
export function startCopies(user: AppUser): void {
  for (const pauseMsMax of [0, 1_500]) loop(user, 200, () => keepCopy(user, pauseMsMax));
}

/** Resolves when the read has failed, or the watch has ended with `KV_COMPACTED` because of another history. */
async function keepCopy(user: AppUser, pauseMsMax: number): Promise<void> {
  const { machine, client, random, isAlive } = user;
  const beganMs = machine.world.nowMs;
  const read = await client.metadata.range({ prefix: KEY_PREFIX }).catch(() => undefined);
  if (read === undefined) return;
  const { history } = machine;
  const values = new Map(read.items.map((item) => [item.key, item.text()]));
  const events: string[] = [];
  let hasEnded = false;
  const isOpen = (): boolean => !hasEnded && isAlive();
  machine.world.copies.push({ client: machine.id, history, afterRevision: read.revision, events, values, isOpen });
  try {
    const watch = client.metadata.watch({ prefix: KEY_PREFIX }, { fromRevision: read.revision + 1 });
    for await (const { revision, key, entry } of watch) {
      events.push(eventText(revision, key, entry?.text()));
      if (entry === undefined) values.delete(key);
      else values.set(key, entry.text());
      if (pauseMsMax > 0 && random.chance(0.1)) await sleep(user, random.float() * pauseMsMax);
    }
    throw new Error('a watch has ended without an error');
  } catch (error) {
    if (RpcError.from(error).reason !== 'KV_COMPACTED' || history.stoppedMs < beganMs) throw error;
  } finally {
    hasEnded = true;
  }
}

/** Whether an open copy equals the store. Returns the difference, if any. */
export function differenceOf({ client, values }: Copy, history: History): string | undefined {
  const stored = [...history.valuesOf(KEY_PREFIX)].map(([key, value]) => `${key}=${textOf(value)}`).sort();
  const copied = [...values].map(([key, value]) => `${key}=${value}`).sort();
  return stored.join() === copied.join()
    ? undefined
    : `a copy of ${client} has [${copied}], but the store has [${stored}]`;
}

/** A watch delivers the changes of the history in which it began, once and in order. Returns the violation, if any. */
export function checkEvents({ client, history, afterRevision, events }: Copy): string | undefined {
  const expected = history.changes
    .filter(({ key, revision }) => revision > afterRevision && key.startsWith(KEY_PREFIX))
    .map(({ revision, key, item }) => eventText(revision, key, item && textOf(item.value)));
  const at = events.findIndex((text, index) => text !== expected[index]);
  if (at < 0) return undefined;
  return `a watch of ${client} in ${history.name} delivered "${events[at]}" instead of "${expected[at] ?? 'nothing'}"`;
}

function eventText(revision: number, key: string, value = 'deleted'): string {
  return `${revision} ${key} ${value}`;
}
