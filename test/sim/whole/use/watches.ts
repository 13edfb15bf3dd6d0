import type { MetadataEvent } from '../../../../src/metadata/client/watch.js';
import type { User } from '../client-machine.js';
import { KEY_PREFIX, withoutPadding } from './keys.js';

/** The events that one client received for the shared keys. */
export interface WatchRecord {
  readonly client: string;
  /** The revision that the client had read before the watch began. */
  readonly afterRevision: number;
  readonly events: string[];
  lastRevision: number;
  /** The prefix of the watched keys. */
  readonly prefix: string;
  /** The watch was closed, or the process of the client has ended. */
  isOver(): boolean;
}

/**
 * * Watches the shared keys for as long as the process runs. Two more watches share its stream: one of a single key,
 * and one whose reader is slow, and which is replaced periodically.
 */
export function startWatches(user: User): void {
  startWatch(user, KEY_PREFIX, false);
  startWatch(user, `${KEY_PREFIX}0`, false);
  startWatch(user, KEY_PREFIX, true);
}

/** Reads the keys, and then watches their changes. */
function startWatch(user: User, prefix: string, isRestless: boolean): void {
  const { machine, client, isAlive } = user;
  const { world, process } = machine;
  const random = user.random.fork('watch');
  const keys = prefix === KEY_PREFIX ? { prefix } : prefix;
  let isWatching = false;
  const begin = async (): Promise<void> => {
    const { revision } = await client.metadata.range(keys, { timeoutMs: 5_000 });
    const record: WatchRecord = {
      client: machine.id,
      prefix,
      afterRevision: revision,
      events: [],
      lastRevision: revision,
      isOver: () => isLeft || !isAlive(),
    };
    let isLeft = false;
    world.watches.push(record);
    isWatching = true;
    for await (const event of client.metadata.watch(keys, { fromRevision: revision + 1, withPrevious: isRestless })) {
      if (event.revision < record.lastRevision || record.events.at(-1) === textOf(event)) {
        world.checks.fail(`${machine.id} was told ${textOf(event)} after revision ${record.lastRevision}`);
      }
      record.lastRevision = event.revision;
      record.events.push(textOf(event));
      if (!isRestless || world.isQuiet || random.float() > PAUSE_SHARE) continue;
      isLeft = random.float() < 0.5;
      if (isLeft) break;
      await new Promise<void>((resolve) => process.setTimer(random.float() * PAUSE_MS, resolve));
    }
    if (isLeft) startWatch({ ...user, random }, prefix, isRestless);
    else world.checks.fail(`a watch of ${machine.id} ended by itself`);
  };
  const run = (): void => {
    begin().catch((error: unknown) => {
      if (isWatching) world.checks.fail(`a watch of ${machine.id} failed: ${String(error)}`);
      process.setTimer(RETRY_MS, run);
    });
  };
  run();
}

export function textOf({ revision, key, type, entry }: MetadataEvent): string {
  return `${revision} ${type} ${key} ${entry === undefined ? '' : withoutPadding(entry.text())}`;
}

const RETRY_MS = 500;
/** After this fraction of its events, the slow reader pauses for up to `PAUSE_MS`, or closes its watch. */
const PAUSE_SHARE = 0.03;
const PAUSE_MS = 3_000;
