import type { User } from '../client-machine.js';
import { KEY_PREFIX, withoutPadding } from './keys.js';

/** The result of an `eventual` read: all shared keys as of one revision. */
export interface OldRead {
  readonly client: string;
  readonly returnedMs: number;
  readonly revision: number;
  /** Keys with their values, in order. */
  readonly entries: readonly string[];
}

/** Periodically reads all shared keys from any director, even one that is lagging or partitioned. */
export function startOldReads(user: User): void {
  const { machine, random, client } = user;
  const { world, process } = machine;
  const next = (): void => void process.setTimer(random.float() * 1_000 * world.options.pauseFactor, begin);
  const begin = (): void => {
    if (world.isQuiet) return;
    next();
    const options = { consistency: 'eventual', timeoutMs: TIMEOUT_MS } as const;
    let hasEnded = false;
    world.expectEnd(machine, TIMEOUT_MS, 'an eventual read', () => hasEnded);
    client.metadata.range({ prefix: KEY_PREFIX }, options).then(
      ({ items, revision }) => {
        hasEnded = true;
        world.oldReads.push({
          client: machine.id,
          returnedMs: world.nowMs,
          revision,
          entries: items.map((item) => entryText(item.key, item.text())),
        });
      },
      () => {
        hasEnded = true;
      },
    );
  };
  next();
}

export function entryText(key: string, value: string): string {
  return `${key} ${withoutPadding(value)}`;
}

const TIMEOUT_MS = 2_000;
