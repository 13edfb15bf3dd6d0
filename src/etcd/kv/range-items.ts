import type { KeyValue } from '../../metadata/index.js';
import type { LeaseIds } from '../import/lease-ids.js';
import type { KeyValue as KeyValueSchema, RangeRequestMessage } from '../messages.js';
import type { Draft } from '../protobuf/schema.js';

export function keyValueOf(item: KeyValue, ids: LeaseIds): Draft<typeof KeyValueSchema> {
  const { key, createRevision, modRevision, version, value } = item;
  const lease = ids.toExternal(item.lease);
  return { key, create_revision: createRevision, mod_revision: modRevision, version, value, lease };
}

/** The item in the requested form. */
export function itemOf(
  { keys_only: keysOnly }: RangeRequestMessage,
  item: KeyValue,
  ids: LeaseIds,
): Draft<typeof KeyValueSchema> {
  return keysOnly ? { ...keyValueOf(item, ids), value: undefined } : keyValueOf(item, ids);
}

export function bytesOf(items: readonly KeyValue[]): number {
  return items.reduce((sum, { key, value }) => sum + key.length + value.length + ITEM_BYTES, 0);
}

/** The filter of the request; `undefined` if it has none. */
export function filterOf(request: RangeRequestMessage): ((item: KeyValue) => boolean) | undefined {
  return FILTERS.some((name) => request[name] !== 0) ? (item) => matchesRevisionFilters(request, item) : undefined;
}

function matchesRevisionFilters(request: RangeRequestMessage, { modRevision, createRevision }: KeyValue): boolean {
  const { min_mod_revision: minMod, max_mod_revision: maxMod } = request;
  const { min_create_revision: minCreate, max_create_revision: maxCreate } = request;
  return (
    (maxMod === 0 || modRevision <= maxMod) &&
    (minMod === 0 || modRevision >= minMod) &&
    (maxCreate === 0 || createRevision <= maxCreate) &&
    (minCreate === 0 || createRevision >= minCreate)
  );
}

/** The requested order; `undefined` for key order, in which the store returns items. */
export function orderOf(request: RangeRequestMessage): ((a: KeyValue, b: KeyValue) => number) | undefined {
  const { sort_order: order, sort_target: target } = request;
  if (target === SORT_TARGET.key && order !== SORT_ORDER.descend) return undefined;
  const compare = [compareBy.key, compareBy.version, compareBy.create, compareBy.mod, compareBy.value][target];
  const chosen = compare ?? compareBy.key;
  return order === SORT_ORDER.descend ? (a, b) => chosen(b, a) : chosen;
}

const compareBy = {
  key: (a: KeyValue, b: KeyValue): number => (a.key < b.key ? -1 : 1),
  version: (a: KeyValue, b: KeyValue): number => a.version - b.version,
  create: (a: KeyValue, b: KeyValue): number => a.createRevision - b.createRevision,
  mod: (a: KeyValue, b: KeyValue): number => a.modRevision - b.modRevision,
  value: (a: KeyValue, b: KeyValue): number => Buffer.compare(a.value, b.value),
};

export const SORT_ORDER = { none: 0, ascend: 1, descend: 2 } as const;
export const SORT_TARGET = { key: 0, value: 4 } as const;
const FILTERS = ['min_mod_revision', 'max_mod_revision', 'min_create_revision', 'max_create_revision'] as const;
/** Bytes for the numbers of an item. */
const ITEM_BYTES = 48;
