/** Like `Map.groupBy`, but it omits the items whose key is `undefined`, and its type shows that no group is empty. */
export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key | undefined) {
  const groups = Map.groupBy(items, keyOf);
  groups.delete(undefined);
  return groups as Map<Key, [Item, ...Item[]]>;
}
