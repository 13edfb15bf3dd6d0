export function sumOf<Item>(items: readonly Item[], value: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + value(item), 0);
}

export function meanOf<Item>(items: readonly Item[], value: (item: Item) => number): number {
  return sumOf(items, value) / items.length;
}

export function maxOf<Item>(items: readonly Item[], value: (item: Item) => number): number {
  return items.reduce((max, item) => Math.max(max, value(item)), 0);
}
