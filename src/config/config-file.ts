import { parse, TomlError } from 'smol-toml';
import { FlotillaError, isDate, isRecord } from '../base/index.js';
import { readTextSync } from '../system/index.js';
import { camelCase, snakeCase } from './camel-case.js';
import { checkOptions } from './check-options.js';
import { withoutCompatibility } from './compatibility.js';
import { presetName } from './merge-options.js';
import type { PresetName } from './presets.js';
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
 * @throws FlotillaError `FILE_UNUSABLE` when the file cannot be read or is not UTF-8;
 *   `OPTION_INVALID`, with the file and the option, or the line of a syntax error
 */
export function loadConfigFile(path: string): ConfigFile {
  return parseConfig(readTextSync(path), path);
}

/** Reads options from the text of a TOML file. `path` is the file name for error messages. */
export function parseConfig(text: string, path: string): ConfigFile {
  const table = camelKeys(parseToml(text, path), [], path);
  const { preset: named, ...options } = withoutCompatibility(table, `${path}: option compatibility`);
  const preset = named === undefined ? undefined : presetName(named, `${path}: option preset`);
  checkOptions(options, path);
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

/** @param path the keys that lead to `table` */
function camelKeys(
  table: Readonly<Record<string, unknown>>,
  path: readonly string[],
  file: string,
): Record<string, unknown> {
  const result: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(table)) {
    const name = camelCase(key);
    const keyPath = [...path, name];
    if (Object.hasOwn(result, name)) {
      const repeated = keyPath.map(snakeCase).join('.');
      throw new FlotillaError('OPTION_INVALID', `${file}: option ${repeated} is given twice, in two spellings`);
    }
    result[name] = isRecord(value) && !isDate(value) ? camelKeys(value, keyPath, file) : value;
  }
  return result;
}
