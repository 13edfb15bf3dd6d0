import type { KeyValue } from './key-value.js';

export interface WatchEvent {
  readonly type: 'put' | 'delete';
  readonly key: string;
  readonly revision: number;
  /** The new value; `undefined` for a delete. */
  readonly item: KeyValue | undefined;
  /** The previous value, if it was requested and is still in the history. */
  readonly previous: KeyValue | undefined;
}

/** The flow-control credit that events consume: the size of their keys and values, plus 64 bytes each. */
export function eventBytesOf(events: readonly WatchEvent[]): number {
  let bytes = 0;
  for (const { key, item, previous } of events) {
    bytes += 64 + key.length + (item?.value.length ?? 0) + (previous?.value.length ?? 0);
  }
  return bytes;
}
