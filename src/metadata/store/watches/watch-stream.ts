import type { MetadataWatchRequest } from '../../backend.js';
import { checkWatchedRange } from '../../protocol/key-value.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import type { WatchReaderOptions } from './watch-reader.js';
import { WatchSet, type WatchSetOptions } from './watch-set.js';

export interface WatchStreamOptions extends WatchSetOptions, Pick<WatchReaderOptions, 'checkRight'> {
  readonly request: MetadataWatchRequest;
}

/**
 * Yields the messages of a watch that has a stream of its own. It needs no credit, because events are read only when the caller asks
 * for more.
 *
 * @throws RpcError `NO_LEADER`, `KV_RESERVED`, `KV_TOO_LARGE`; whatever `checkRight` throws
 */
export async function* watchStream(options: WatchStreamOptions): AsyncGenerator<WatchMessage, void, undefined> {
  const { request, checkRight, signal } = options;
  checkRight?.();
  checkWatchedRange(request.range);
  const set = new WatchSet(options);
  try {
    set.add({ id: 0, request, checkRight });
    while (set.has(0) && !signal.aborted) {
      for (const { message } of await set.next()) {
        if (message.type === 'failed') throw message.error;
        yield message;
      }
    }
  } finally {
    set.close();
  }
}
