import type { EventType, EventView } from './snapshot.js';

/** The most recent cluster events that one director has seen since it started. */
export class EventFeed {
  private readonly wallMs: () => number;
  private readonly onAdded: () => void;
  private events: EventView[] = [];
  private count = 0;

  constructor(wallMs: () => number, onAdded: () => void = () => undefined) {
    this.wallMs = wallMs;
    this.onAdded = onAdded;
  }

  add(type: EventType, text: string): void {
    this.count += 1;
    this.events.push({ id: String(this.count), atMs: this.wallMs(), type, text });
    if (this.events.length > EVENTS_MAX) this.events = this.events.slice(-EVENTS_MAX / 2);
    this.onAdded();
  }

  /** The newest first. */
  latest(): readonly EventView[] {
    return this.events.slice(-SHOWN_MAX).reverse();
  }
}

const SHOWN_MAX = 100;
const EVENTS_MAX = 2 * SHOWN_MAX;
