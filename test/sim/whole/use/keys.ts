import { RpcError } from '../../../../src/base/index.js';
import { drawKvInput, executeKvInput } from '../../../support/kv-use.js';
import type { User } from '../client-machine.js';

const KEYS = 3;
export const KEY_PREFIX = 'k/';

/** The unique part of a value. Large values are padded with dots. */
export function withoutPadding(value: string): string {
  const end = value.indexOf('.');
  return end < 0 ? value : value.slice(0, end);
}

/** Reads and writes a few keys that all clients share, and records the history. */
export function startKeys(user: User): void {
  const { machine, random, client, isAlive } = user;
  const { world, process } = machine;
  /** The last value of each key that this client observed. */
  const known = new Map<string, string | undefined>();
  const next = (): void => void process.setTimer(random.float() * 200 * world.options.pauseFactor, begin);
  const begin = (): void => {
    if (world.isQuiet) return;
    next();
    const key = `${KEY_PREFIX}${random.int(KEYS)}`;
    const length = random.int(world.options.valueBytesMax + 1);
    const value = `${machine.id}-${machine.lives}-${world.history.size}`.padEnd(length, '.');
    const input = drawKvInput(random, known.get(key), value);
    const invokedAt = world.clock.nowMs();
    const timeoutMs = 300 + random.float() ** 2 * 8_000;
    let hasEnded = false;
    world.expectEnd(machine, timeoutMs, `${input.type} ${key}`, () => hasEnded);
    const operation = { client: machine.id, key, input, invokedAt, isAlive };
    const pending = world.history.begin(operation);
    if (input.type !== 'get') world.progress.beginWrite(machine.id);
    executeKvInput(client.metadata, random, { key, input, timeoutMs }).then(
      (answer) => {
        hasEnded = true;
        const { output } = answer;
        if (output.type === 'got') known.set(key, output.value);
        world.history.end(pending, answer, world.clock.nowMs());
        world.progress.done(machine.id, input.type !== 'get');
      },
      (thrown: unknown) => {
        hasEnded = true;
        const error = RpcError.from(thrown);
        world.history.failed(pending, error);
        if (input.type !== 'get') world.checks.writeFailed(machine, error);
      },
    );
  };
  next();
}
