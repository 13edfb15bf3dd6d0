import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';

export interface Staleness {
  /** Why the data is out of date. */
  readonly trouble?: string | undefined;
}

/** One section of the page, with its heading. */
export function Panel(
  props: {
    readonly id: string;
    readonly title: string;
    /** Explains the numbers; shown next to the heading. */
    readonly note?: string;
    readonly children: ComponentChildren;
  } & Staleness,
) {
  const { id, title, note, trouble, children } = props;
  return (
    <section id={id} aria-labelledby={`${id}-title`}>
      <header>
        <h2 id={`${id}-title`}>{title}</h2>
        {note !== undefined && <p class="note">{note}</p>}
      </header>
      <OutOfDate trouble={trouble} />
      {children}
    </section>
  );
}

/** Says why the elements that follow it are out of date. The style sheet fades them. */
export function OutOfDate({ trouble }: Staleness) {
  if (trouble === undefined) return null;
  return (
    <p class="out-of-date" role="status">
      <Mark level="warn">Out of date: {trouble}</Mark>
    </p>
  );
}

/** A part of a panel that the user has opened. It takes the focus once it has loaded, because it may be off screen. */
export function Subpanel(props: {
  readonly id: string;
  readonly title: string;
  readonly isLoaded: boolean;
  /** Why it could not be loaded, or is out of date. */
  readonly trouble: string | undefined;
  /** Buttons that precede Refresh and Close. */
  readonly buttons?: ComponentChildren;
  readonly onRefresh: () => void;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}) {
  const { id, title, isLoaded, trouble, buttons, onRefresh, onClose, children } = props;
  const heading = useRef<HTMLHeadingElement>(null);
  const isLoading = !isLoaded && trouble === undefined;
  useEffect(() => {
    if (!isLoading) heading.current?.focus();
  }, [isLoading]);
  return (
    <div id={id} class="subpanel">
      <div class="filter">
        <h3 ref={heading} tabIndex={-1}>
          {title}
        </h3>
        {buttons}
        <button type="button" onClick={onRefresh}>
          Refresh
        </button>
        <button type="button" onClick={onClose}>
          Close
        </button>
      </div>
      {isLoading && <p class="note">Loading…</p>}
      {isLoaded ? <OutOfDate trouble={trouble} /> : trouble !== undefined && <p class="mark bad">{trouble}</p>}
      {isLoaded && children}
    </div>
  );
}

export function Table({
  columns,
  children,
}: {
  readonly columns: readonly string[];
  readonly children: ComponentChildren;
}) {
  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th scope="col" key={column}>
                {column}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

/** Shows a state with a symbol and a word, because not everyone can distinguish colours. */
export function Mark({
  level,
  children,
}: {
  readonly level: 'bad' | 'warn' | 'good';
  readonly children: ComponentChildren;
}) {
  const sign = { bad: '✕', warn: '!', good: '✓' }[level];
  return (
    <span class={`mark ${level}`}>
      <span class="sign" aria-hidden="true">
        {sign}
      </span>
      {children}
    </span>
  );
}
