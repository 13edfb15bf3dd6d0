import type { ComponentChildren } from 'preact';
import type { FailingCallsView } from '../snapshot.js';
import { count, dateTime, plural } from './format.js';
import { Panel } from './panel.js';

/** The errors of each method that the verdict reports. */
export function FailingCalls({ failing }: { readonly failing: readonly FailingCallsView[] }) {
  if (failing.length === 0) return null;
  return (
    <Panel id="failing" title="Failing calls">
      {failing.map(({ method, workers, failed, total, codes, latest }) => (
        <article key={method} id={anchorOf(method)} class="failing">
          <h3>
            <code>{method}</code>{' '}
            <span class="bad">
              {count(failed)} of {plural(total, 'recent call')}
            </span>{' '}
            on {workers.join(', ')}
          </h3>
          <p>{codes.map((each) => `${count(each.count)} × ${each.code}`).join(', ')}</p>
          <p class="note">
            Latest: {latest.code} on {latest.worker} at {dateTime(latest.atMs)}
            {latest.failureId !== undefined && `, logged with the failureId ${latest.failureId}`}
          </p>
          {latest.message === undefined ? (
            <p class="note">Its message needs the permission administer, and --http-metadata read or write.</p>
          ) : (
            <pre>{latest.message}</pre>
          )}
        </article>
      ))}
    </Panel>
  );
}

/** Leads to the errors of a method. */
export function ErrorLink({ method, children }: { readonly method: string; readonly children: ComponentChildren }) {
  return (
    <a class="to-error" href={`#${anchorOf(method)}`}>
      {children}
    </a>
  );
}

function anchorOf(method: string): string {
  return `failing-${method}`;
}
