/**
 * Merges sorted lists pairwise. The sort is stable.
 *
 * @param schedule schedules a function that takes a few milliseconds
 */
export async function mergeSorted<Item>(
  lists: readonly (readonly Item[])[],
  compare: (a: Item, b: Item) => number,
  schedule: (merge: () => void) => Promise<void>,
): Promise<readonly Item[]> {
  let sorted = lists;
  while (sorted.length > 1) {
    const merged: (readonly Item[])[] = [];
    for (let at = 0; at < sorted.length; at += 2) {
      const [left = [], right] = sorted.slice(at, at + 2);
      merged.push(right === undefined ? left : await mergeTwo(left, right, compare, schedule));
    }
    sorted = merged;
  }
  return sorted[0] ?? [];
}

async function mergeTwo<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: (a: Item, b: Item) => number,
  schedule: (merge: () => void) => Promise<void>,
): Promise<readonly Item[]> {
  const merged: Item[] = [];
  const total = left.length + right.length;
  let [fromLeft, fromRight] = [0, 0];
  const merge = (): void => {
    for (const end = Math.min(total, merged.length + PART_ITEMS); merged.length < end;) {
      const [first, second] = [left[fromLeft], right[fromRight]];
      if (second === undefined || (first !== undefined && compare(first, second) <= 0)) {
        merged.push(first as Item);
        fromLeft += 1;
      } else {
        merged.push(second);
        fromRight += 1;
      }
    }
  };
  while (merged.length < total) await schedule(merge);
  return merged;
}

const PART_ITEMS = 10_000;
