import type { ComponentChildren } from 'preact';
import type { JobWaitView } from '../snapshot.js';
import { dateTime } from './format.js';

export function waitText({ text, sinceMs, untilMs }: JobWaitView): string {
  return `${text}, waiting since ${dateTime(sinceMs)}${untilMs === undefined ? '' : `, until ${dateTime(untilMs)}`}`;
}

/** A table row with the reason for which the jobs of the row above wait. */
export function WaitRow({ columns, children }: { readonly columns: number; readonly children: ComponentChildren }) {
  return (
    <tr>
      <td colSpan={columns} class="tags all">
        <div class="wait">{children}</div>
      </td>
    </tr>
  );
}
