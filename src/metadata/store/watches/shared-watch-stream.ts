import { LIMITS, type Quota, RpcError } from '../../../base/index.js';
import type { CallPeer } from '../../../rpc/index.js';
import { checkWatchedRange, isSingleKey, type KeyRange, withoutReserved } from '../../protocol/key-value.js';
import { demandRange } from '../../protocol/required-rights.js';
import { decodeWatchRequests, type WatchDelivery, type WatchRequest } from '../../protocol/shared-watch-codec.js';
import { WatchSet, type WatchSetOptions } from './watch-set.js';

export interface SharedWatchStreamOptions extends WatchSetOptions {
  /** Messages of `encodeWatchRequests`. The watches go on after the last one. */
  readonly requests: AsyncIterable<unknown>;
  readonly peer: Pick<CallPeer, 'may' | 'demand'>;
  /** The `LIMITS.kvWatchesMax` places of this director. */
  readonly places: Quota;
}

/**
 * Starts and cancels watches as the requests say, and yields what these have to tell. A request is taken only when the caller asks for
 * more, so a client that reads nothing cannot pile up refusals.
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
        yield await set.inTurn(bytes.length > FEW_REQUESTS_BYTES, () => apply(options, set, bytes));
        receive();
      }
      yield await set.next();
    }
  } finally {
    set.close();
  }
}

/** Returns the refusals. @throws RpcError `INPUT_INVALID` */
function apply(options: SharedWatchStreamOptions, set: WatchSet, bytes: Uint8Array): WatchDelivery[] {
  const refusals: WatchDelivery[] = [];
  for (const request of decodeWatchRequests(bytes)) {
    const { id } = request;
    if (request.type === 'cancel') set.remove(id);
    else if (request.type === 'credit') set.addCredit(id, request.creditBytes);
    else if (set.has(id)) throw RpcError.of('INPUT_INVALID', `another watch of this stream has the id ${id}`);
    else {
      try {
        start(options, set, request);
      } catch (error) {
        refusals.push({ ids: [id], message: { type: 'failed', error: RpcError.from(error) } });
      }
    }
  }
  return refusals;
}

/** @throws RpcError `FORBIDDEN`, `KV_RESERVED`, `KV_TOO_LARGE`, `OVERLOADED` */
function start(
  { peer, places, user }: SharedWatchStreamOptions,
  set: WatchSet,
  request: WatchRequest & { readonly type: 'start' },
): void {
  const { id, range, creditBytes } = request;
  const checkRight = (): void => demandRange(peer, 'watch', range);
  checkRight();
  checkWatchedRange(range);
  const count = placesOf(withoutReserved(range));
  if (!places.take(user, count)) {
    const message = `this certificate has used its share of the director’s ${LIMITS.kvWatchesMax} places for watches`;
    throw RpcError.of('OVERLOADED', message);
  }
  set.add({ id, request, creditBytes, checkRight, onEnd: () => places.give(user, count) });
}

/** Every log entry is compared with every watch of a range, and long keys take memory. */
function placesOf(range: KeyRange): number {
  return (isSingleKey(range) ? 1 : 4) + Math.floor((range.from.length + (range.to?.length ?? 0)) / 256);
}

/** A message of this length starts some dozens of watches at most. */
const FEW_REQUESTS_BYTES = 256;
