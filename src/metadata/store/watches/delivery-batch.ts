import type { WatchDelivery } from '../../protocol/shared-watch-codec.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import { eventBytesOf, type WatchEvent } from '../../protocol/watch-event.js';

/**
 * Collects what watches have read from one state of the store, at most one message of each. Equal messages become one delivery, so
 * that an event for thousands of watches is encoded and sent once.
 */
export class DeliveryBatch {
  readonly deliveries: WatchDelivery[] = [];
  /** The `eventBytesOf` of all deliveries. */
  bytes = 0;
  /** The latest delivery with each summary. */
  private readonly latest = new Map<string, { readonly ids: number[]; readonly message: WatchMessage }>();

  add(id: number, message: WatchDelivery['message']): void {
    if (message.type === 'failed') {
      this.deliveries.push({ ids: [id], message });
      return;
    }
    const summary = summaryOf(message);
    const known = this.latest.get(summary);
    if (known !== undefined && areEqual(eventsOf(known.message), eventsOf(message))) {
      known.ids.push(id);
      return;
    }
    const delivery = { ids: [id], message };
    this.latest.set(summary, delivery);
    this.deliveries.push(delivery);
    this.bytes += eventBytesOf(eventsOf(message));
  }
}

/** Messages with the same summary can differ only in their events, of which they have equally many. */
function summaryOf(message: WatchMessage): string {
  if (message.type !== 'events') return message.type === 'started' ? `started ${message.revision}` : message.type;
  const first = message.events[0];
  return `${message.revision} ${message.events.length} ${first?.previous === undefined} ${first?.key}`;
}

function eventsOf(message: WatchMessage): readonly WatchEvent[] {
  return message.type === 'events' ? message.events : [];
}

/** A key changes at most once in a revision, so values need not be compared. */
function areEqual(some: readonly WatchEvent[], others: readonly WatchEvent[]): boolean {
  return some.every(({ key, revision, previous }, at) => {
    const other = others[at];
    return other?.key === key && other.revision === revision && other.previous?.version === previous?.version;
  });
}
