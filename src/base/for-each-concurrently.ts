/**
 * Calls `work` for each item in order, with at most `concurrencyMax` running concurrently. After an error it starts
 * no more items, waits for the running ones, and rejects with that error.
 */
export async function forEachConcurrently<Item>(
  items: readonly Item[],
  concurrencyMax: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const left = items.values();
  const errors: unknown[] = [];
  const drain = async (): Promise<void> => {
    for (const item of left) {
      try {
        await work(item);
      } catch (error) {
        errors.push(error);
      }
      if (errors.length > 0) return;
    }
  };
  await Promise.all(Array.from({ length: concurrencyMax }, drain));
  if (errors.length > 0) throw errors[0];
}
