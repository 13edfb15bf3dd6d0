/**
 * Returns the names in a version's table whose first column is "Removed". Only that column counts: the other one says what to write
 * instead, and those names must stay.
 */
export function removedNames(changelog, version) {
  const section = changelog.split(/^## /m).find((text) => text.split(/\s/, 1)[0] === version) ?? '';
  const tables = section.match(/^\| *Removed *\|.*(?:\n\|.*)*/gm) ?? [];
  const cells = tables.flatMap((table) => table.match(/^\|[^|]*/gm));
  const spans = cells.flatMap((cell) => cell.match(/`[^`]+`/g) ?? []);
  return new Set(spans.flatMap(namesIn));
}

/** Code names what it ends with: `director.begin()` the member `begin`, and `isolation: 'threads'` the value but not the option. */
function namesIn(span) {
  const last = span.match(/[\w./-]+/g)?.at(-1);
  return last === undefined ? [] : [last, last.split('.').at(-1)];
}
