import type { Prng } from '../../src/base/index.js';
import type { Metadata } from '../../src/metadata/index.js';
import type { KvInput } from '../../src/testing/index.js';
import type { KvAnswer } from './kv-history.js';

/**
 * Picks a client's next operation on a key at random.
 *
 * @param known what the client last saw there, which a compare-and-swap expects
 * @param value what it writes; different each time
 */
export function drawKvInput(random: Prng, known: string | undefined, value: string): KvInput {
  const kind = random.float();
  if (kind < 0.35) return { type: 'get' };
  if (kind < 0.75) return { type: 'put', value };
  if (kind < 0.82) return { type: 'delete' };
  return { type: 'cas', expected: known, value };
}

export interface KvCall {
  readonly key: string;
  readonly input: KvInput;
  readonly timeoutMs: number;
}

/** Runs the operation. Half of the reads rely on the leader's lease. */
export async function executeKvInput(
  metadata: Metadata,
  random: Prng,
  { key, input, timeoutMs }: KvCall,
): Promise<KvAnswer> {
  switch (input.type) {
    case 'get': {
      const consistency = random.chance(0.5) ? 'linearizable' : 'lease';
      const { items, revision } = await metadata.range(key, { consistency, timeoutMs });
      return { output: { type: 'got', value: items[0]?.text() }, revision };
    }
    case 'put': {
      const { revision } = await metadata.put(key, input.value, { timeoutMs });
      return { output: { type: 'written' }, revision };
    }
    case 'delete': {
      const { deleted, revision } = await metadata.delete(key, { timeoutMs });
      return { output: { type: 'deleted', existed: deleted === 1 }, revision };
    }
    case 'cas': {
      const { expected } = input;
      const is = expected === undefined ? { key, exists: false } : { key, value: expected };
      const { succeeded, results, revision } = await metadata.txn(
        { if: [is], do: [{ put: key, value: input.value }], else: [{ get: key }] },
        { timeoutMs },
      );
      if (succeeded) return { output: { type: 'swapped' }, revision };
      const [found] = results;
      const value = found?.type === 'get' ? found.items[0]?.text() : undefined;
      return { output: { type: 'notSwapped', value }, revision };
    }
  }
}
