import { parse, TomlError } from 'smol-toml';
import { FlotillaError, isDate, isRecord } from '../base/index.js';
import { readTextSync } from '../system/index.js';
import { camelCase, snakeCase } from './camel-case.js';
import { findProblems } from './check-options.js';
import { withoutCompatibility } from './compatibility.js';
import { isPreset } from './merge-options.js';
import { PRESET_NAMES, type PresetName } from './presets.js';
import type { Options } from './schema/options.js';

export interface ConfigFile {
  /** The preset that the file names, as in `preset = "lan"`. */
  readonly preset: PresetName | undefined;
  readonly options: Options;
}

/**
 * Reads options from a TOML file. It has a table for each group (`[transport]`, `[network.bulk]`), with keys in
 * snake_case (`idle_timeout_ms`). `preset = "lan"` may appear at the top.
 *
 * @throws FlotillaError `FILE_UNUSABLE` when the file cannot be read or is neither UTF-8 nor UTF-16;
 *   `OPTION_INVALID`, with the file and line, for any error in it
 */
export function loadConfigFile(path: string): ConfigFile {
  return parseConfig(readTextSync(path, { comment: BEFORE_COMMENT }), path);
}

/** The start of a line with a `#` outside of strings. */
const BEFORE_COMMENT = /^(?:[^#"']|"(?:[^"\\]|\\.)*"|'[^']*')*#/;

/** Reads options from the text of a TOML file. `path` is the file name for error messages. */
export function parseConfig(text: string, path: string): ConfigFile {
  const where = (keys: readonly string[]): string => `${path}:${lineOf(text, keys)}`;
  const table = camelKeys(parseToml(text, path), [], where);
  const { preset, ...options } = withoutCompatibility(table, `${path}: option compatibility`);
  if (preset !== undefined && (typeof preset !== 'string' || !isPreset(preset))) {
    const problem = `option preset is ${JSON.stringify(preset)}; allowed: ${PRESET_NAMES.join(', ')}`;
    throw new FlotillaError('OPTION_INVALID', `${where(['preset'])}: ${problem}`);
  }
  const problems = findProblems(options, snakeCase);
  if (problems.length > 0) {
    const messages = problems.map((problem) => `${where(problem.path)}: ${problem.message}`);
    throw new FlotillaError('OPTION_INVALID', messages.join('; '));
  }
  return { preset, options };
}

function parseToml(text: string, path: string): Record<string, unknown> {
  try {
    return parse(text, { unsafeKeyBehaviour: 'throw', maxDepth: 16 });
  } catch (error) {
    if (!(error instanceof TomlError)) throw new FlotillaError('OPTION_INVALID', `${path}: ${String(error)}`);
    const [message = 'not TOML'] = error.message.split('\n');
    const line = text.split('\n')[error.line - 1] ?? '';
    const [, unquoted] = /=\s*(\d[\d.]* ?[a-z][\w.]*)\s*(?:#|$)/i.exec(line) ?? [];
    const hint =
      lookalikeIn(line) || (unquoted === undefined ? '' : `; a value with a unit needs quotes: "${unquoted}"`);
    throw new FlotillaError('OPTION_INVALID', `${path}:${error.line}: ${message}${hint}`, { cause: error });
  }
}

/** Text pasted from a web page or a document may contain Unicode spaces and quotes that TOML rejects. */
function lookalikeIn(line: string): string {
  const found = /[^\S\t\r ]|[\u200B\u2018\u2019\u201C-\u201E]/.exec(line)?.[0];
  if (found === undefined) return '';
  const code = found.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0');
  return `; the line has the character U+${code}, which is not an ASCII space or quote`;
}

function camelKeys(
  table: Readonly<Record<string, unknown>>,
  path: readonly string[],
  where: (path: readonly string[]) => string,
): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(table)) {
    const name = camelCase(key);
    const keyPath = [...path, name];
    if (Object.hasOwn(result, name)) {
      const repeated = keyPath.map(snakeCase).join('.');
      throw new FlotillaError(
        'OPTION_INVALID',
        `${where(keyPath)}: option ${repeated} is given twice, in two spellings`,
      );
    }
    result[name] = isRecord(value) && !isDate(value) ? camelKeys(value, keyPath, where) : value;
  }
  return result;
}

/**
 * Finds the line, counted from 1, at which a TOML text sets an option. `path` has the option's keys in camelCase. When
 * the key itself is not found, the result is the line of the innermost table that contains it, or 1.
 *
 * The TOML parser reports no positions, so this function reads the headers and keys again and skips the values. Use it
 * for error messages only.
 */
function lineOf(text: string, path: readonly string[]): number {
  let best = 1;
  let bestLength = 0;
  let table: string[] = [];
  for (const { line, number } of statements(text)) {
    const header = /^\[{1,2}([^\]]+)\]/.exec(line)?.[1];
    const key = header === undefined ? /^((?:[\w-]+|"[^"]*"|'[^']*'|\s*\.\s*)+?)\s*=/.exec(line)?.[1] : undefined;
    if (header !== undefined) table = keysOf(header);
    if (header === undefined && key === undefined) continue;
    const here = key === undefined ? table : [...table, ...keysOf(key)];
    const matches = here.every((part, index) => part === path[index]);
    if (matches && here.length > bestLength) {
      best = number;
      bestLength = here.length;
    }
  }
  return best;
}

/** Yields the lines at which a statement may start. Lines within a multi-line string are skipped. */
function* statements(text: string): Generator<{ line: string; number: number }> {
  let closing: string | undefined;
  for (const [index, raw] of text.split('\n').entries()) {
    const line = raw.trim();
    if (closing !== undefined) {
      if (line.includes(closing)) closing = undefined;
      continue;
    }
    yield { line, number: index + 1 };
    const opening = /=\s*("""|''')/.exec(line);
    const quotes = opening?.[1];
    if (opening !== null && quotes !== undefined && !line.slice(opening.index + opening[0].length).includes(quotes)) {
      closing = quotes;
    }
  }
}

function keysOf(dotted: string): string[] {
  return dotted.split('.').map((part) => camelCase(part.trim().replace(/^(["'])(.*)\1$/, '$2')));
}
