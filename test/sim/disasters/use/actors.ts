import { defineActor, implementActor } from '../../../../src/actors/index.js';
import { ACTORS_PREFIX, decodeState } from '../../../../src/actors/store.js';
import { type Implementation, unary } from '../../../../src/rpc/index.js';
import type { Machine } from '../../whole/machine.js';
import type { History } from '../history.js';
import type { AppUser } from '../machines.js';
import { loop } from './loop.js';

/** The state of an actor: the id of the call that saved it, and the id in the state that this call found. */
interface Link {
  readonly id: number;
  readonly previous: number;
}

const Chain = defineActor('chain', { append: unary<{ id: number; workMs: number }, void>() });
const STATE_PREFIX = `${ACTORS_PREFIX}chain/state/`;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

export function implementChain({ process }: Machine): Implementation {
  return implementActor(Chain, {
    state: (): Link => ({ id: 0, previous: 0 }),
    handlers: {
      async append(actor, { id, workMs }) {
        const previous = actor.state.id;
        await new Promise<void>((resolve) => void process.setTimer(workMs, resolve));
        await actor.save({ id, previous });
      },
    },
  });
}

/** The calls of all clients to actors. */
export class ActorRecords {
  lastId = 0;
  readonly acknowledged: number[] = [];
  /** When the last successful call of each key began. */
  readonly answeredMs = new Map<string, number>();
  readonly lastErrors = new Map<string, unknown>();

  /** Names an actor that has answered no call that began after `sinceMs`. */
  silentSince(sinceMs: number): string | undefined {
    const key = KEYS.find((each) => (this.answeredMs.get(each) ?? 0) < sinceMs);
    return key && `the actor ${key} does not answer: ${String(this.lastErrors.get(key))}`;
  }

  /** Each save continues the state that the history has stored, and none is acknowledged without being stored. */
  check(histories: readonly History[]): string | undefined {
    const saved = new Set<number>();
    for (const { name, initial, changes } of histories) {
      const values = new Map(initial);
      for (const { key, item } of changes) {
        if (!key.startsWith(STATE_PREFIX) || item === undefined) continue;
        const stored = linkOf(values.get(key))?.id ?? 0;
        const { id, previous } = linkOf(item.value) as Link;
        if (previous !== stored)
          return `an actor has overwritten the state ${stored} of ${key} in ${name}, having read ${previous}`;
        values.set(key, item.value);
        saved.add(id);
      }
    }
    const lost = this.acknowledged.find((id) => !saved.has(id));
    return lost === undefined ? undefined : `an actor has acknowledged the save ${lost}, which was never stored`;
  }
}

/** Calls the actors round-robin. A few handlers are slow, so that their history may end before they save. */
export function startActorCalls(user: AppUser): void {
  const { machine, client, random } = user;
  const { world } = machine;
  const { actors } = world;
  loop(user, 800, () => {
    actors.lastId += 1;
    const id = actors.lastId;
    const key = KEYS[id % KEYS.length] as string;
    const beganMs = world.nowMs;
    const onFailed = world.expectSuccess(`a call of ${machine.id} to the actor ${key}`);
    const workMs = random.chance(0.2) ? random.float() * 2_500 : 0;
    Chain.at(client, key)
      .append({ id, workMs })
      .then(
        () => {
          actors.acknowledged.push(id);
          actors.answeredMs.set(key, Math.max(beganMs, actors.answeredMs.get(key) ?? 0));
        },
        (error: unknown) => {
          actors.lastErrors.set(key, error);
          onFailed(error);
        },
      );
  });
}

function linkOf(value: Uint8Array | undefined): Link | undefined {
  return value && (decodeState(value).state as Link);
}
