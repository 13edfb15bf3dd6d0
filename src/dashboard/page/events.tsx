import type { EventType, EventView } from '../snapshot.js';
import { clockTime } from './format.js';
import { Panel } from './panel.js';

export function Events({ events }: { readonly events: readonly EventView[] }) {
  return (
    <Panel id="events" title="Events">
      {events.length === 0 && <p class="note">Nothing has happened since this director started.</p>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the list must be scrollable with the keyboard */}
      <ol class="events" tabIndex={0} aria-labelledby="events-title">
        {events.map(({ id, atMs, type, text }) => (
          <li key={id}>
            <time>{clockTime(atMs)}</time>
            <span class={`type ${BAD.has(type) ? 'bad' : ''}`}>{type}</span>
            <span>{text}</span>
          </li>
        ))}
      </ol>
    </Panel>
  );
}

const BAD: ReadonlySet<EventType> = new Set(['suspected', 'failed', 'unready', 'leaderless', 'ejected', 'partition']);
