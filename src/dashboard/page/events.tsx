import type { EventType, EventView } from '../snapshot.js';
import { clockTime } from './format.js';
import { Panel } from './panel.js';

export function Events({ events }: { readonly events: readonly EventView[] }) {
  return (
    <Panel id="events" title="Events" note={`time zone ${DAY.resolvedOptions().timeZone}`}>
      {events.length === 0 && <p class="note">Nothing has happened yet.</p>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the list must be scrollable with the keyboard */}
      <ol class="events" tabIndex={0} aria-labelledby="events-title">
        {events.map(({ id, atMs, type, text }) => (
          <li key={id}>
            <time>{`${DAY.format(atMs)} ${clockTime(atMs)}`}</time>
            <span class={`type ${BAD.has(type) ? 'bad' : ''}`}>{type}</span>
            <span>{text}</span>
          </li>
        ))}
      </ol>
    </Panel>
  );
}

const DAY = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium' });
const BAD: ReadonlySet<string> = new Set<EventType>([
  'suspected',
  'failed',
  'restarted',
  'unready',
  'leaderless',
  'outage',
  'ejected',
  'partition',
]);
