import { type Clock, LIMITS, linkSignals, Quota, RpcError } from '../../../base/index.js';
import type { AccessPolicy, CallContext } from '../../../rpc/index.js';
import { demandRange } from '../../protocol/required-permissions.js';
import type { WatchDelivery } from '../../protocol/shared-watch-codec.js';
import { encodeWatchDeliveries } from '../../protocol/shared-watch-server-codec.js';
import { encodeWatchMessage } from '../../protocol/watch-encoder.js';
import { eventBytesOf, type WatchEvent } from '../../protocol/watch-event.js';
import type { WatchStart } from '../../service.js';
import { CallReader, forClients } from '../client-calls.js';
import type { MetadataStore } from '../metadata-store.js';
import { sharedWatchStream } from './shared-watch-stream.js';
import { watchStream } from './watch-set.js';
import { WatchTicker } from './watch-ticker.js';

export interface WatchHandlersDependencies {
  readonly store: MetadataStore;
  readonly clock: Clock;
  /**
   * Notified of watches on a shared stream that lack a permission. The server itself reports only errors of whole
   * calls.
   */
  readonly access: Pick<AccessPolicy, 'onForbidden'>;
  /** Aborted when the director begins to drain. That ends the watches, which clients resume on another director. */
  readonly ending: AbortSignal;
  /**
   * Maximum interval between messages to the client of a watch, in milliseconds. Default 1,000. Clients time out
   * according to `silenceLimitMs`.
   */
  readonly heartbeatMs?: number | undefined;
}

/** Serves the methods `watchMany` and `watch` of the metadata service. */
export class WatchHandlers {
  private readonly deps: WatchHandlersDependencies;
  private readonly heartbeatMs: number;
  private readonly ticker: WatchTicker;
  private readonly slots = new Quota(LIMITS.kvWatchesMax);

  constructor(deps: WatchHandlersDependencies) {
    this.deps = deps;
    this.heartbeatMs = deps.heartbeatMs ?? HEARTBEAT_MS;
    this.ticker = new WatchTicker(deps.clock, this.heartbeatMs / 2);
  }

  async *watchMany(requests: AsyncIterable<unknown>, context: CallContext): AsyncGenerator<Uint8Array> {
    const { peer } = context;
    const { unlink, ...options } = this.open(context);
    try {
      for await (const deliveries of sharedWatchStream({ ...options, requests, peer, slots: this.slots })) {
        const messages = deliveries.map(({ message }) => message);
        const bytes = budgetFor(messages);
        if (bytes > LARGE_BYTES) await options.store.replies.within(options.receiver, bytes, options.signal);
        if (options.signal.aborted) return;
        const outgoing = deliveries.map((delivery) => this.forClient(delivery, context));
        const encoded = encodeWatchDeliveries(outgoing, MESSAGE_BYTES);
        dropEvents(messages);
        yield* encoded;
      }
    } catch (error) {
      throw forClients(RpcError.from(error));
    } finally {
      unlink();
    }
  }

  async *watch({ from, to, fromRevision, withPrevious }: WatchStart, context: CallContext): AsyncGenerator<Uint8Array> {
    const request = { range: { from, to }, fromRevision, withPrevious };
    const checkPermission = (): void => demandRange(context.peer, 'watch', request.range);
    const { unlink, ...options } = this.open(context);
    try {
      for await (const message of watchStream({ ...options, request, checkPermission })) {
        const bytes = budgetFor([message]);
        // Hundreds of streams of one client may have the same large value to send.
        if (bytes > LARGE_BYTES) await options.store.replies.within(options.receiver, bytes, options.signal);
        // When their client is gone, all of them stop waiting together.
        if (options.signal.aborted) return;
        yield* encodeWatchMessage(message, MESSAGE_BYTES);
        dropEvents([message]);
      }
    } catch (error) {
      throw forClients(RpcError.from(error));
    } finally {
      unlink();
    }
  }

  /** The options of the call's `WatchSet`. Call `unlink` at its end. */
  private open(context: CallContext) {
    const { ticker, heartbeatMs } = this;
    return {
      ...linkSignals(context.signal, this.deps.ending),
      store: this.deps.store,
      user: context.peer.fingerprint,
      receiver: new CallReader(context),
      ticker,
      heartbeatMs,
      sendsHeartbeats: !context.heartbeat(heartbeatMs),
    };
  }

  /** Treats the error of one watch like that of a call. */
  private forClient(delivery: WatchDelivery, { peer, remote, method }: CallContext): WatchDelivery {
    if (delivery.message.type !== 'failed') return delivery;
    const error = forClients(delivery.message.error);
    if (error.reason === 'FORBIDDEN') this.deps.access.onForbidden?.({ peer, remote, method, error });
    return { ids: delivery.ids, message: { type: 'failed', error } };
  }
}

/**
 * The reply budget that messages need. Messages with many events were charged when they were read, and would hold much
 * memory while waiting again.
 */
function budgetFor(messages: readonly WatchDelivery['message'][]): number {
  let bytes = 0;
  for (const message of messages) {
    if (message.type === 'events' && message.events.length <= MANY_EVENTS) bytes += eventBytesOf(message.events);
  }
  return bytes;
}

/** The loops keep their messages referenced until the next ones arrive, and hundreds of streams may be idle. */
function dropEvents(messages: readonly WatchDelivery['message'][]): void {
  for (const message of messages) if (message.type === 'events') (message.events as WatchEvent[]).length = 0;
}

const HEARTBEAT_MS = 1_000;
const MANY_EVENTS = 256;
const LARGE_BYTES = 64 * 1024;
/**
 * A message ends with the event that reaches this size. Even if that is the largest possible event (a value, the
 * previous one and their key), the message stays below the default limit.
 */
const MESSAGE_BYTES = 1024 * 1024;
