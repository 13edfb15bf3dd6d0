import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import type { ProblemView } from '../snapshot.js';
import { ErrorLink } from './failing-calls.js';
import { clockTime, dateTime } from './format.js';
import type { LiveState } from './live.js';

const WORDS = { well: 'Healthy', degraded: 'Degraded', down: 'Down' } as const;
const SIGNS = { well: '✓', degraded: '!', down: '✕' } as const;

/** The first line: whether the cluster is healthy and, if not, what to do. */
export function VerdictLine({ state: { snapshot, connection, trouble } }: { readonly state: LiveState }) {
  const verdict = snapshot?.verdict;
  const isLost = connection === 'lost';
  useEffect(() => {
    document.title = verdict === undefined ? 'Flotilla' : `${SIGNS[verdict.state]} ${WORDS[verdict.state]} · Flotilla`;
  }, [verdict?.state]);
  if (isLost && snapshot === undefined)
    return <StatusLine level="down" word="No answer" text={`This director: ${trouble}`} />;
  if (verdict === undefined || snapshot === undefined) return <p class="verdict">Querying the nodes …</p>;
  const { state, summary, problems } = verdict;
  return (
    <div class="top">
      <div role="status" class="problems">
        {isLost && (
          <StatusLine
            level="down"
            word="Connection lost"
            text={`Director ${snapshot.director}: ${trouble}`}
            todo="trying again; another director shows the same page at its own address"
          />
        )}
        {problems.length === 0 ? (
          <StatusLine level={state} word={WORDS[state]} text={summary} />
        ) : (
          problems.slice(0, SHOWN_MAX).map((problem) => <ProblemLine key={problem.what} problem={problem} />)
        )}
        {problems.length > SHOWN_MAX && <p class="note">and {problems.length - SHOWN_MAX} more problems</p>}
        {snapshot.fallbacks.slice(0, SHOWN_MAX).map(({ what, todo }) => (
          <StatusLine key={what} level="degraded" word="Fallback" text={what} todo={todo} />
        ))}
      </div>
      <p class="source">
        {isLost ? 'last seen' : 'live'} from <b>{snapshot.director}</b> at <time>{clockTime(snapshot.atMs)}</time>
      </p>
    </div>
  );
}

function ProblemLine({ problem: { state, what, todo, sinceMs, calls } }: { readonly problem: ProblemView }) {
  return (
    <StatusLine level={state} word={WORDS[state]} text={what} todo={todo}>
      {sinceMs !== undefined && <span class="since"> since {dateTime(sinceMs)}</span>}{' '}
      {calls !== undefined && <ErrorLink method={calls.method}>Show the error</ErrorLink>}
    </StatusLine>
  );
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
