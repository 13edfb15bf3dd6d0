import * as v from 'valibot';
import { FlotillaError, isDate, nearest } from '../base/index.js';
import { snakeCase } from './camel-case.js';
import { type GroupSchema, isGroup, optionsSchema, type ParsedOptions } from './schema/options.js';

/** Spells a key the way the user writes it: `idleTimeoutMs` in code, `idle_timeout_ms` in a file. */
type Spelling = (key: string) => string;

/**
 * Checks `input` against the schema and fills in the defaults.
 *
 * @param file the configuration file that has the options, whose name and spelling the error then uses
 * @throws FlotillaError `OPTION_INVALID` that names every wrong option with its value and the allowed ones
 */
export function checkOptions(input: unknown, file?: string): ParsedOptions {
  const spell: Spelling = file === undefined ? (key) => key : snakeCase;
  const invalid = (problems: readonly string[]): FlotillaError =>
    new FlotillaError('OPTION_INVALID', `${file === undefined ? '' : `${file}: `}${problems.join('; ')}`);
  const lists = findListsAsGroups(input, optionsSchema, []);
  if (lists.length > 0) throw invalid(lists.map(({ path, value }) => notAGroup(path, value, spell)));
  const result = v.safeParse(optionsSchema, input);
  if (!result.success) throw invalid(result.issues.map((issue) => describe(issue, spell)));
  return result.output;
}

/**
 * Finds arrays and dates where a group of options is expected. Valibot treats both as objects, and would accept
 * them when they are empty.
 */
function findListsAsGroups(
  input: unknown,
  group: GroupSchema,
  path: readonly string[],
): { path: readonly string[]; value: unknown }[] {
  if (Array.isArray(input) || isDate(input)) return [{ path, value: input }];
  if (typeof input !== 'object' || input === null) return [];
  return Object.entries(input).flatMap(([key, value]) => {
    const inner = Object.hasOwn(group.entries, key) ? group.entries[key]?.wrapped : undefined;
    return inner !== undefined && isGroup(inner) ? findListsAsGroups(value, inner, [...path, key]) : [];
  });
}

function describe(issue: v.BaseIssue<unknown>, spell: Spelling): string {
  const path = (issue.path ?? []).map((item) => String(item.key));
  const name = nameOf(path, spell);
  if (issue.type !== 'strict_object') return `option ${name} is ${show(issue.input)}; allowed: ${issue.message}`;
  if (issue.expected === 'never') return `unknown option ${name}${advice(path, spell)}`;
  return notAGroup(path, issue.input, spell);
}

function notAGroup(path: readonly string[], value: unknown, spell: Spelling): string {
  const name = nameOf(path, spell);
  return name === ''
    ? `options are ${show(value)}; allowed: an object`
    : `option ${name} is ${show(value)}; allowed: a group of options`;
}

function nameOf(path: readonly string[], spell: Spelling): string {
  return path.map((key) => (/^[\w-]+$/.test(key) ? spell(key) : show(key))).join('.');
}

/** Suggests a similar key of the same group, else the same key in another group, else lists all keys of the group. */
function advice(path: readonly string[], spell: Spelling): string {
  const key = path.at(-1) ?? '';
  const known = Object.keys(groupAt(path.slice(0, -1)).entries);
  const near = nearest(key, known);
  if (near !== undefined) return `; did you mean ${[...path.slice(0, -1), near].map(spell).join('.')}?`;
  const elsewhere = pathsTo(key);
  if (elsewhere.length > 0) return `; did you mean ${elsewhere.map((to) => to.map(spell).join('.')).join(' or ')}?`;
  return `; known here: ${known.map(spell).join(', ')}`;
}

function groupAt(path: readonly string[]): GroupSchema {
  let group: GroupSchema = optionsSchema;
  for (const key of path) {
    const inner = group.entries[key]?.wrapped;
    if (inner !== undefined && isGroup(inner)) group = inner;
  }
  return group;
}

function pathsTo(key: string, group: GroupSchema = optionsSchema, path: readonly string[] = []): string[][] {
  return Object.entries(group.entries).flatMap(([name, { wrapped }]) => {
    const here = name === key ? [[...path, name]] : [];
    return isGroup(wrapped) ? [...here, ...pathsTo(key, wrapped, [...path, name])] : here;
  });
}

function show(value: unknown): string {
  const text = typeof value === 'object' || typeof value === 'string' ? JSON.stringify(value) : String(value);
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
