/** Programs that must give the same result through every way to the store. */
import type { Metadata } from '../../../src/index.js';

const PATIENT = { timeoutMs: 60_000 };
const SIZES = [60_000, 300_000];
export const IN_ORDER = SIZES.flatMap((size) => [
  `${size}/put=final`,
  `${size}/taken/new=kept`,
  `${size}/txn=final`,
]).sort();
export const RANGE_KEYS = 5;

/** Follows large writes with small ones without awaiting them. Returns the entries that remain. */
export async function writeInOrder(metadata: Metadata, prefix: string): Promise<string[]> {
  const writes = SIZES.flatMap((size) => {
    const folder = `${prefix}${size}/`;
    const drafts = ['put', 'txn', 'deleted', 'range/a', 'taken/a'];
    return [
      ...drafts.map((name) => metadata.put(folder + name, 'x'.repeat(size), PATIENT)),
      metadata.put(`${folder}put`, 'final', PATIENT),
      metadata.txn({ do: [{ put: `${folder}txn`, value: 'final' }] }, PATIENT),
      metadata.delete(`${folder}deleted`, PATIENT),
      metadata.delete({ prefix: `${folder}range/` }, PATIENT),
      metadata.delete({ prefix: `${folder}taken/` }, { ...PATIENT, returnPrevious: true }),
      metadata.put(`${folder}taken/new`, 'kept', PATIENT),
    ];
  });
  await Promise.all(writes);
  const { items } = await metadata.range({ prefix }, PATIENT);
  return items.map((entry) => `${entry.key.slice(prefix.length)}=${entry.text().slice(0, 5)}`);
}

/** Writes more than fits into a reply. */
export async function fillRange(metadata: Metadata, prefix: string): Promise<void> {
  for (let at = 0; at < RANGE_KEYS; at += 1) await metadata.put(`${prefix}${at}`, 'x'.repeat(600_000), PATIENT);
}

/** The number of entries that `range` returns, and a transaction's `get`. */
export async function countRange(metadata: Metadata, prefix: string): Promise<number[]> {
  const { items } = await metadata.range({ prefix }, PATIENT);
  const [result] = (await metadata.txn({ do: [{ get: { prefix } }] }, PATIENT)).results;
  return [items.length, result?.type === 'get' ? result.items.length : 0];
}
