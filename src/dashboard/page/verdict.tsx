import type { ComponentChildren } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import type { ClusterSnapshot, ProblemView, Verdict } from '../snapshot.js';
import { ErrorLink } from './failing-calls.js';
import { dateTime, plural } from './format.js';

const WORDS = { well: 'Healthy', degraded: 'Degraded', down: 'Down' } as const;
const SIGNS = { well: '✓', degraded: '!', down: '✕' } as const;

/** The first line: whether the cluster is healthy and, if not, what to do. */
export function VerdictLine(props: {
  readonly snapshot: ClusterSnapshot | undefined;
  /** Why the snapshot is missing or out of date. */
  readonly trouble: string | undefined;
}) {
  const { snapshot, trouble } = props;
  const verdict = snapshot?.verdict;
  useTitle(verdict, trouble !== undefined);
  if (trouble !== undefined) return <OutOfDateLine snapshot={snapshot} trouble={trouble} />;
  if (verdict === undefined || snapshot === undefined) return <p class="verdict">Querying the nodes …</p>;
  const { state, summary, problems, warnings } = verdict;
  return (
    <div class="top">
      <div role="status" class="problems">
        {problems.length === 0 ? (
          <StatusLine level={state} word={WORDS[state]} text={summary} />
        ) : (
          problems.slice(0, SHOWN_MAX).map(lineOf)
        )}
        {problems.length > SHOWN_MAX && (
          <details>
            <summary class="note">and {plural(problems.length - SHOWN_MAX, 'more problem')}</summary>
            <div class="problems">{problems.slice(SHOWN_MAX).map(lineOf)}</div>
          </details>
        )}
        {warnings.slice(0, SHOWN_MAX).map(({ what, todo }) => (
          <StatusLine key={what} level="degraded" word="Warning" text={what} todo={todo} />
        ))}
        {snapshot.fallbacks.slice(0, SHOWN_MAX).map(({ what, todo }) => (
          <StatusLine key={what} level="degraded" word="Fallback" text={what} todo={todo} />
        ))}
      </div>
      <p class="source">
        live from <b>{snapshot.director}</b> at <time>{dateTime(snapshot.atMs)}</time>
      </p>
    </div>
  );
}

function lineOf({ state, what, todo, sinceMs, calls }: ProblemView) {
  return (
    <StatusLine key={what} level={state} word={WORDS[state]} text={what} todo={todo}>
      {sinceMs !== undefined && <span class="since"> since {dateTime(sinceMs)}</span>}{' '}
      {calls !== undefined && <ErrorLink method={calls.method}>Show the error</ErrorLink>}
    </StatusLine>
  );
}

/** Replaces the verdict, which may no longer be true. */
function OutOfDateLine(props: { readonly snapshot: ClusterSnapshot | undefined; readonly trouble: string }) {
  const { snapshot, trouble } = props;
  const todo = 'trying again; another director shows the same page at its own address';
  return (
    <div class="top">
      <div role="status" class="problems">
        <StatusLine level="down" word={snapshot ? 'Out of date' : 'No data'} text={trouble} todo={todo} />
      </div>
      {snapshot !== undefined && (
        <p class="source">
          last seen from <b>{snapshot.director}</b> at <time>{dateTime(snapshot.atMs)}</time>
        </p>
      )}
    </div>
  );
}

/** Shows the verdict in the title of the tab. It is a layout effect, because a tab that is being frozen runs no later one. */
function useTitle(verdict: Verdict | undefined, isStale: boolean): void {
  const known = verdict && `${SIGNS[verdict.state]} ${WORDS[verdict.state]}`;
  const state = isStale ? '? Out of date' : known;
  useLayoutEffect(() => {
    if (state !== undefined) document.title = `${state} · Flotilla`;
    return () => {
      document.title = 'Flotilla';
    };
  }, [state]);
}

export function StatusLine(props: {
  readonly level: 'well' | 'degraded' | 'down';
  readonly word: string;
  readonly text: string;
  readonly todo?: string;
  /** Follows the text. */
  readonly children?: ComponentChildren;
}) {
  const { level, word, text, todo, children } = props;
  return (
    <p class={`verdict ${level}`}>
      <strong>
        <span class="sign" aria-hidden="true">
          {SIGNS[level]}
        </span>
        {word}
      </strong>{' '}
      <span class="what">{withCode(text)}</span>
      {children}
      {todo !== undefined && <span class="todo">{withCode(`→ ${todo}`)}</span>}
    </p>
  );
}

/** Renders text between backticks as code. */
function withCode(text: string) {
  return text.split('`').map((part, at) => (at % 2 === 0 ? part : <code key={part}>{part}</code>));
}

const SHOWN_MAX = 5;
