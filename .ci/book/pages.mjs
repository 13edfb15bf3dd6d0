/**
 * The parts of the book and of CONTRIBUTING.md that are made from tables in the code, as pure functions: the writer
 * (generate.mjs) and the test that they are current (test/unit/project/generated-docs.test.ts) share them.
 */

const NOTICE = '<!-- Made by `npm run book:generate`; change the source it names instead. -->';

/** The columns `arrived` and `passing` in words. */
const ARRIVED = { no: 'not sent', unknown: 'not known', atNode: 'refused by the node', atHandler: 'handler answered' };
const PASSING = { yes: 'yes', unknown: 'perhaps', no: 'no' };

/** `reference/errors.md` from `src/base/errors/error-table.ts`. */
export function errorsPage({ RPC_CODES, RPC_REASONS, SETUP_REASONS }) {
  const rpcRows = Object.entries(RPC_REASONS).map(([reason, row]) => [
    anchor(reason),
    `\`${row.code}\``,
    row.retryable ? 'yes' : 'no',
    ARRIVED[row.arrived],
    row.maybeExecuted ? 'maybe' : 'no',
    row.againstPeer ? 'yes' : 'no',
    PASSING[row.passing],
    sentence(row.meaning),
    sentence(row.remedy),
  ]);
  const setupRows = Object.entries(SETUP_REASONS).map(([reason, row]) => [
    anchor(reason),
    sentence(row.meaning),
    sentence(row.remedy),
  ]);
  return `${NOTICE}
# Errors

Source: \`src/base/errors/error-table.ts\`.

A call that fails rejects with an \`RpcError\`. Its \`code\` is one of the sixteen gRPC status codes, and its \`reason\` is
a name from the first table that says more precisely what happened. Clients and directors use the columns of that table
to decide whether a call is retried, and where:

- *Retry*: whether another attempt may succeed. This is the default of \`error.retryable\`.
- *Arrived*: how far the request came. *Not known* means that no answer came, or that both sides can produce the error.
- *Executed*: whether the request may have been executed. This is the default of \`error.maybeExecuted\`. \`no\` is
  certain, so a retry is safe for every method.
- *Against the node*: whether the node that was called may be broken. Clients then prefer other nodes.
- *Passes*: whether the cause ends by itself, usually within seconds. With \`no\` the same request fails until somebody
  changes the request, a certificate, an option or a version, or frees space.

Errors that do not belong to a call (options, certificates, addresses, files, sockets) are thrown as a \`FlotillaError\`,
whose \`code\` is a name from the second table. Compare \`code\` and \`reason\` in programs, never the message, which may
change.

## Reasons of failed calls

${table(
  ['Reason', 'Code', 'Retry', 'Arrived', 'Executed', 'Against the node', 'Passes', 'Meaning', 'What to do'],
  rpcRows,
)}

## Errors outside a call

${table(['Code', 'Meaning', 'What to do'], setupRows)}

## Numbers of the codes on the wire

${table(
  ['Number', 'Code'],
  RPC_CODES.map((code, index) => [String(index + 1), `\`${code}\``]),
)}
`;
}

/** `reference/limits.md` from `src/base/limits.ts`: values from the object, meanings from its comments. */
export function limitsPage(limits, source) {
  const rows = Object.entries(limits).map(([name, value]) => [
    `\`${name}\``,
    amount(name, value),
    commentOn(name, source),
  ]);
  return `${NOTICE}
# Limits

Source: \`src/base/limits.ts\`.

These limits of the wire protocol and of memory are fixed. You can change [options](options.md), which stay within them.

${table(['Limit', 'Value', 'Meaning'], rows)}

## Limits of single features

| Feature | Limit |
|---|---|
| [Messages](../guide/services.md) | \`messageElementsMax\` allows fewer than 500,000 strings and numbers, 125,000 dates or entries of a \`Map\`, or 50,000 byte arrays or keys of objects that have more than 1,024. They share that budget. |
| [Worker pools](../guide/worker-pools.md) | 1,024 threads in a pool. A slot stays reserved for a client for 2 s. Queue metrics cover 256 methods. |
| [Retries](../guide/errors.md) | A call may cost 2 workers, or half of those that serve its method. \`RpcError.attempts\` has 10 entries at most. |
| [Draining](../guide/deploying.md) | It waits 3 s for its locks to be released; then they expire. |
| [Connections](../internals/transport.md) | One call or stream ends with \`CONNECTION_LOST\` near the packet limit of its connection's keys: after about 300 GB in packets of 1,350 bytes. |
| [Addresses](../guide/networking.md) | A node on a wildcard address answers from up to 64 addresses. A certificate chain has up to 4 intermediates. |
| [etcd API](../guide/etcd.md), [dashboard](../guide/dashboard.md) | Their pages state them. |
`;
}

/** `reference/options.md` from the schema in `src/config`. */
export function optionsPage({ OPTION_DOCS, PRESET_NAMES, PRESET_TEXTS }) {
  const groups = [...new Set(OPTION_DOCS.map(groupOf))];
  const sections = groups.map((group) => {
    const rows = OPTION_DOCS.filter((doc) => groupOf(doc) === group).map((doc) => {
      const [name, ...others] = optionRow(doc, PRESET_NAMES);
      return [name, readersText(doc.readers), ...others];
    });
    return `## \`${group}\`\n\n${table(['Option', 'Read by', 'Default', 'Allowed', 'Description', 'Presets'], rows)}`;
  });
  return `${NOTICE}
# Options

Source: \`src/config/\`.

Every option has a default. A wrong value fails at once with \`OPTION_INVALID\`; the message names the option, the value and
the allowed values. Options are given in code (\`{ transport: { idleTimeoutMs: '10s' } }\`) or in a TOML file, where names may
be in snake case (\`[transport]\`, \`idle_timeout_ms = "10s"\`).

A duration is a number of milliseconds or text with units: \`250\`, \`'250ms'\`, \`'30s'\`, \`'1m30s'\`, \`'30d'\`. A size is a number of
bytes or text with a unit: \`65536\`, \`'64KiB'\`, \`'8MB'\`. \`MB\` is decimal and \`MiB\` binary. Flags take the same forms, and a number may be quoted.

One file can serve a whole cluster, because each node reads only its own options. Workers and directors also read those of
clients, for \`context.client\`. In code, TypeScript refuses groups that the role does not read.

## Presets

A preset sets several options at once. Options that you set yourself override it.

${table(
  ['Preset', 'Description'],
  PRESET_NAMES.map((name) => [`\`${name}\``, PRESET_TEXTS[name]]),
)}

${sections.join('\n\n')}
`;
}

function readersText(readers) {
  return readers.length === 3 ? 'all nodes' : readers.map((role) => `${role}s`).join(', ');
}

/** The options of one group without its presets, for chapters: `<!-- options GROUP -->` and `<!-- /options -->`. */
export function includeOptions(page, { OPTION_DOCS }) {
  return page.replace(/<!-- options (\S+) -->\n[\s\S]*?<!-- \/options -->/g, (_, group) => {
    const docs = OPTION_DOCS.filter((doc) => groupOf(doc) === group);
    if (docs.length === 0) throw new Error(`there is no group of options ${group}`);
    const rows = docs.map((doc) => optionRow(doc, []).slice(0, -1));
    return `<!-- options ${group} -->\n${table(['Option', 'Default', 'Allowed', 'Description'], rows)}\n<!-- /options -->`;
  });
}

/** The close codes of the wire protocol page, from `src/base/errors/close-codes.ts`: numbers from the object, the rest from comments. */
export function closeCodesTable(codes, source) {
  return table(
    ['Code', 'Name', 'Meaning'],
    Object.entries(codes).map(([name, code]) => [String(code), `\`${name}\``, commentOn(name, source)]),
  );
}

/** The layer table of CONTRIBUTING.md and of the book, from `.ci/layers/table.cjs`. */
export function layersTable(units) {
  return table(
    ['Room of `src`', 'Contains', 'May import'],
    units.map((unit) => [`\`${unit.name}\`${unit.pure ? ' (pure)' : ''}`, unit.holds, code(unit.imports)]),
  );
}

/** The same rules as a mermaid graph of rooms: an arrow points at what may be imported; implied arrows are left out. */
export function layersGraph(units) {
  const rooms = roomsOf(units);
  const edges = rooms.flatMap((room) =>
    directImports(room, rooms).map((target) => `  ${nodeOf(room.name)} --> ${nodeOf(target)}`),
  );
  const api = '  index["index.ts: the public API"] --> local-cluster';
  return ['```mermaid', 'graph TD', ...edges, api, '```'].join('\n');
}

/** The rooms, each with what any of its parts may import. */
function roomsOf(units) {
  const roomOf = (name) => name.split('/')[0];
  return [...new Set(units.map(({ name }) => roomOf(name)))].map((name) => {
    const parts = units.filter((unit) => roomOf(unit.name) === name);
    return { name, imports: [...new Set(parts.flatMap(({ imports }) => imports.map(roomOf)))] };
  });
}

/** Puts `content` between the markers `<!-- name -->` and `<!-- /name -->` of a page. */
export function fillIn(page, name, content) {
  const [open, close] = [`<!-- ${name} -->`, `<!-- /${name} -->`];
  const [start, end] = [page.indexOf(open), page.indexOf(close)];
  if (start < 0 || end < start) throw new Error(`the page has no markers ${open} and ${close}`);
  return `${page.slice(0, start + open.length)}\n${content}\n${page.slice(end)}`;
}

function directImports(unit, units) {
  const reach = (name) => units.find((other) => other.name === name)?.imports ?? [];
  const imports = unit.imports.filter((name) => name !== unit.name);
  return imports.filter((name) => !imports.some((other) => other !== name && reach(other).includes(name)));
}

function nodeOf(name) {
  return name.replace(/\.ts$/, '');
}

function groupOf({ key }) {
  return key.slice(0, key.lastIndexOf('.'));
}

function optionRow(doc, presetNames) {
  const ordered = doc.kind !== 'flag' && doc.kind !== 'choice';
  const larger = doc.larger === undefined ? '' : ` ${ordered ? `Larger: ${doc.larger}.` : sentence(doc.larger)}`;
  const smaller = doc.smaller === undefined ? '' : ` ${ordered ? `Smaller: ${doc.smaller}.` : sentence(doc.smaller)}`;
  const presets = presetNames.filter((name) => doc.presets[name] !== undefined);
  return [
    `\`${doc.key.slice(doc.key.lastIndexOf('.') + 1)}\``,
    doc.default,
    doc.allowed,
    `${sentence(doc.what)}${larger}${smaller}`.replaceAll('..', '.'),
    presets.map((name) => `${name}: ${doc.presets[name]}`).join('; '),
  ];
}

/** The documentation comment in front of `name:` in a source text. */
function commentOn(name, source) {
  const match = new RegExp(`/\\*\\*([^/]*?)\\*/\\s+${name}:`).exec(source);
  if (match === null) throw new Error(`there is no comment on ${name}`);
  return match[1].replace(/\s*\n\s*\* ?/g, ' ').trim();
}

function amount(name, value) {
  const plain = value.toLocaleString('en-US');
  if (!/Bytes/.test(name) || value < 1024 || value % 1024 !== 0) return plain;
  return value % 1_048_576 === 0 ? `${value / 1_048_576} MiB` : `${value / 1024} KiB`;
}

function anchor(reason) {
  return `<a id="${reason.toLowerCase()}"></a>\`${reason}\``;
}

function sentence(text) {
  return `${text[0].toUpperCase()}${text.slice(1)}.`;
}

function code(names) {
  return names.length === 0 ? 'nothing' : names.map((name) => `\`${name}\``).join(' ');
}

function table(head, rows) {
  const line = (cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), line(head.map(() => '---')), ...rows.map(line)].join('\n');
}
