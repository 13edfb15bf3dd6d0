/** Exported, so that V8 cannot prove that the records are unused. */
export const liveObjects: object[] = [];

/** Keeps small records alive until the process exits, like an application's cache. Every full collection marks them. */
export function fillHeap(records: number): void {
  for (let id = 0; id < records; id++) liveObjects.push({ id, name: `name ${id}`, tags: [id] });
}
