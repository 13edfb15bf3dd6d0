import { isUtf8 } from 'node:buffer';
import { escapeText } from '../../base/index.js';
import type { MetadataEntry, MetadataEvent } from '../../metadata/index.js';
import { UsageError } from '../failure.js';

/** A value for `--json`: text when it is valid UTF-8, otherwise base64. */
export function valueJson(value: Uint8Array): { readonly value: string } | { readonly base64: string } {
  const bytes = Buffer.from(value);
  return isUtf8(bytes) ? { value: bytes.toString() } : { base64: bytes.toString('base64') };
}

/**
 * Decodes standard or URL-safe base64, with or without padding and line breaks. `Buffer.from` alone would silently skip
 * invalid characters.
 *
 * @throws UsageError that begins with `where`
 */
export function bytesOfBase64(text: string, where: string): Buffer {
  const digits = text.replaceAll(/\s/g, '').replace(/={1,2}$/, '');
  const stray = /[^\w+/-]/u.exec(digits)?.[0];
  if (stray !== undefined) {
    const advice = text.startsWith('data:') ? '; remove the start of the data URL, up to and including the comma' : '';
    throw new UsageError(`${where} is not valid base64: it contains ${JSON.stringify(stray)}${advice}`);
  }
  const isPadded = text.includes('=');
  if (digits.length % 4 === 1 || (isPadded && digits.length % 4 === 0)) {
    throw new UsageError(`${where} is not valid base64: its length is wrong, so it may be truncated`);
  }
  return Buffer.from(digits, 'base64');
}

export function entryJson(entry: MetadataEntry, keysOnly = false): Readonly<Record<string, unknown>> {
  const { key, value, createRevision, modRevision, version, lease } = entry;
  return {
    key,
    ...(keysOnly ? {} : valueJson(value)),
    createRevision,
    modRevision,
    version,
    ...(lease === 0 ? {} : { lease }),
  };
}

export function eventJson({ type, key, revision, entry }: MetadataEvent): Readonly<Record<string, unknown>> {
  return { type, revision, ...(entry === undefined ? { key } : entryJson(entry)) };
}

/** `KEY<tab>VALUE` on one line. */
export function entryLine({ key, value }: MetadataEntry): string {
  return `${oneLine(key)}\t${valueText(value)}`;
}

/** `REVISION<tab>put<tab>KEY<tab>VALUE`, or `REVISION<tab>delete<tab>KEY`. */
export function eventLine({ type, key, revision, entry }: MetadataEvent): string {
  return `${revision}\t${type}\t${entry === undefined ? oneLine(key) : entryLine(entry)}`;
}

/** Escapes tabs, newlines, other control characters and backslashes as JSON does. */
export function oneLine(text: string): string {
  return escapeText(text.replaceAll('\\', '\\\\'));
}

function valueText(value: Uint8Array): string {
  const json = valueJson(value);
  return 'value' in json ? oneLine(json.value) : `base64:${json.base64}`;
}
