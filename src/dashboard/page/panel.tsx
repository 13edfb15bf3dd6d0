import type { ComponentChildren } from 'preact';

/** One section of the page, with its heading. */
export function Panel(props: {
  readonly id: string;
  readonly title: string;
  /** Explains the numbers; shown next to the heading. */
  readonly note?: string;
  readonly children: ComponentChildren;
}) {
  const { id, title, note, children } = props;
  return (
    <section id={id} aria-labelledby={`${id}-title`}>
      <header>
        <h2 id={`${id}-title`}>{title}</h2>
        {note !== undefined && <p class="note">{note}</p>}
      </header>
      {children}
    </section>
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
