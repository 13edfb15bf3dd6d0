import { LIMITS, type Quota, RpcError } from '../../../base/index.js';
import type { CallPeer } from '../../../rpc/index.js';
import { checkWatchedRange, isSingleKey, type KeyRange, withoutReserved } from '../../protocol/key-value.js';
import { demandRange } from '../../protocol/required-permissions.js';
import type { SharedWatchRequest, WatchDelivery } from '../../protocol/shared-watch-codec.js';
import { decodeWatchRequests } from '../../protocol/shared-watch-server-codec.js';
import { WatchSet, type WatchSetOptions } from './watch-set.js';

export interface SharedWatchStreamOptions extends WatchSetOptions {
  /** Messages of `encodeWatchRequests`. The watches continue after the last one. */
  readonly requests: AsyncIterable<unknown>;
  readonly peer: Pick<CallPeer, 'may' | 'demand'>;
  /** This director's `LIMITS.kvWatchesMax` watch slots. */
  readonly slots: Quota;
}

/**
 * Starts and cancels watches as requested, and yields their messages. Requests are read only when the caller pulls, so
 * a client that reads nothing cannot pile up rejections.
 *
 * @throws RpcError `NO_LEADER`, `INPUT_INVALID`
 */
export async function* sharedWatchStream(
  options: SharedWatchStreamOptions,
): AsyncGenerator<readonly WatchDelivery[], void, undefined> {
  const { signal } = options;
  const set = new WatchSet(options);
  const requests = options.requests[Symbol.asyncIterator]();
  const arrived: unknown[] = [];
  const onRequests = ({ done, value }: IteratorResult<unknown>): void => {
    if (done !== true) arrived.push(value);
    set.wake();
  };
  // When the requests fail, the call has ended and the signal is aborted.
  const receive = (): void => void requests.next().then(onRequests, set.wake);
  try {
    receive();
    while (!signal.aborted) {
      if (arrived.length > 0) {
        const bytes = arrived.pop();
        if (!(bytes instanceof Uint8Array)) throw RpcError.of('INPUT_INVALID', 'the metadata service expects bytes');
        yield await set.scheduleRead(bytes.length > FEW_REQUESTS_BYTES, () => apply(options, set, bytes));
        receive();
      }
      yield await set.next();
    }
  } finally {
    set.close();
  }
}

/** Returns the rejections. @throws RpcError `INPUT_INVALID` */
function apply(options: SharedWatchStreamOptions, set: WatchSet, bytes: Uint8Array): WatchDelivery[] {
  const rejections: WatchDelivery[] = [];
  for (const request of decodeWatchRequests(bytes)) {
    const { id } = request;
    if (request.type === 'cancel') set.remove(id);
    else if (request.type === 'credit') set.addCredit(id, request.creditBytes);
    else if (set.has(id)) throw RpcError.of('INPUT_INVALID', `another watch of this stream has the id ${id}`);
    else {
      try {
        start(options, set, request);
      } catch (error) {
        rejections.push({ ids: [id], message: { type: 'failed', error: RpcError.from(error) } });
      }
    }
  }
  return rejections;
}

/** @throws RpcError `FORBIDDEN`, `KV_RESERVED`, `KV_TOO_LARGE`, `OVERLOADED` */
function start(
  { peer, slots, user }: SharedWatchStreamOptions,
  set: WatchSet,
  request: SharedWatchRequest & { readonly type: 'start' },
): void {
  const { id, range, creditBytes } = request;
  const checkPermission = (): void => demandRange(peer, 'watch', range);
  checkPermission();
  checkWatchedRange(range);
  const count = slotsOf(withoutReserved(range));
  if (!slots.take(user, count)) {
    const message = `this certificate has used its share of the director’s ${LIMITS.kvWatchesMax} places for watches`;
    throw RpcError.of('OVERLOADED', message);
  }
  set.add({ id, request, creditBytes, checkPermission, onEnd: () => slots.give(user, count) });
}

/**
 * Range watches cost more slots because every log entry is compared with each of them. Long keys cost more because they
 * use memory.
 */
function slotsOf(range: KeyRange): number {
  return (isSingleKey(range) ? 1 : 4) + Math.floor((range.from.length + (range.to?.length ?? 0)) / 256);
}

/** A message of this size starts a few dozen watches at most. */
const FEW_REQUESTS_BYTES = 256;
