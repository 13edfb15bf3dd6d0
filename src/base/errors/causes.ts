/**
 * Describes what application code has thrown. A message alone often says nothing: that of a refused connection is empty if the
 * host has two addresses, and that of `fetch` is "fetch failed". Nothing here throws, whatever the value.
 *
 * These texts may contain anything, so they must not become the message of an error that a gateway shows.
 */
import { LIMITS } from '../limits.js';
import { isError } from '../realms.js';

/**
 * The message followed by those of all causes, as in `fetch failed: connect ECONNREFUSED ::1:80; connect ECONNREFUSED 127.0.0.1:80`.
 * It is empty for a value that says nothing, such as `new Error()`.
 *
 * @param readMessage `ownMessage` also shows the values that a schema has rejected
 */
export function describeThrown(thrown: unknown, readMessage: MessageReader = loggableMessage): string {
  const describe = ({ value, causes }: CauseTree, outerMessage: string): string => {
    const message = readMessage(value).slice(0, LIMITS.errorMessageCharsMax);
    const texts = new Set(causes.map((cause) => describe(cause, message || outerMessage)));
    const inner = [...texts].filter(Boolean).join('; ');
    const own = message || labelOf(value, causes.length > 0);
    const isRepeated = outerMessage.includes(own) || (message === '' && inner.includes(own));
    if (isRepeated) return inner;
    return inner === '' ? own : `${own}: ${inner}`;
  };
  return describe(treeOf(thrown), '').slice(0, DESCRIPTION_CHARS_MAX);
}

/** For texts that programs may compare: the unchanged message, or {@link describeThrown} if there is none. */
export function messageOrCause(thrown: unknown, readMessage: MessageReader = loggableMessage): string {
  return readMessage(thrown) || describeThrown(thrown, readMessage);
}

/** The fields of a log entry. `cause` is there if it adds to the message, because loggers omit deeply nested errors. */
export function errorFields(err: unknown): { readonly err: unknown; readonly cause?: string } {
  const cause = describeThrown(err);
  return loggableMessage(err).startsWith(cause) ? { err } : { err, cause };
}

/** All direct and indirect causes, each before its own. */
export function causesOf(thrown: unknown): unknown[] {
  const flatten = ({ causes }: CauseTree): unknown[] => causes.flatMap((cause) => [cause.value, ...flatten(cause)]);
  return flatten(treeOf(thrown));
}

/** The message of an error, or any other value as text; empty if it has none. */
export function ownMessage(thrown: unknown): string {
  try {
    if (isError(thrown)) return String(thrown.message ?? '');
    const text = String(thrown);
    if (!text.startsWith('[object ') || typeof thrown === 'string') return text;
  } catch {
    // A getter has thrown, or the object has no prototype.
  }
  return textField(thrown, 'message');
}

/**
 * The message of a thrown value, without the credentials of URLs and the data that Flotilla or a schema has quoted. The paths and
 * kinds of a schema's issues replace its message. A key that does not look like a field's name is data, such as an e-mail address.
 */
export function loggableMessage(thrown: unknown): string {
  const message = ownMessage(thrown).replace(URL_CREDENTIALS, '***');
  if (!QUOTED_VALUE.test(message)) {
    return REASONS_WITH_PATH.includes(textField(thrown, 'reason')) ? message.replace(QUOTED_KEY, '[…]') : message;
  }
  const issues = fieldOf(fieldOf(thrown, 'details'), 'issues');
  const places = (Array.isArray(issues) ? issues : []).map(placeOf);
  return message.replace(QUOTED_VALUE, () => (places.length === 0 ? '' : ` (${places.join(', ')})`));
}

function placeOf(issue: unknown): string {
  const path = textField(issue, 'path');
  // A key may contain dots, so no part of such a path is safe.
  const shown = path.split('.').every((key) => FIELD_OR_INDEX.test(key)) ? path : 'a path with data in its keys';
  return `${textField(issue, 'kind')} at ${path === '' ? 'the top level' : shown}`.trimStart();
}

/** A property of a thrown value; `undefined` if its getter throws. */
export function fieldOf(thrown: unknown, name: string): unknown {
  try {
    return (thrown as Record<string, unknown> | undefined)?.[name];
  } catch {
    return undefined;
  }
}

type MessageReader = (thrown: unknown) => string;

interface CauseTree {
  readonly value: unknown;
  readonly causes: readonly CauseTree[];
}

function treeOf(value: unknown, seen = new Set<unknown>()): CauseTree {
  seen.add(value);
  const causes: CauseTree[] = [];
  for (const cause of directCauses(value)) {
    if (cause === undefined || cause === null || seen.has(cause)) continue;
    if (seen.size <= LIMITS.errorCausesMax) causes.push(treeOf(cause, seen));
  }
  return { value, causes };
}

function directCauses(value: unknown): unknown[] {
  const causes = [fieldOf(value, 'cause')];
  const name = fieldOf(value, 'name');
  if (name === 'SuppressedError') causes.push(fieldOf(value, 'error'), fieldOf(value, 'suppressed'));
  try {
    const errors = fieldOf(value, 'errors');
    const members: unknown[] = Array.isArray(errors) ? errors.slice(0, LIMITS.errorCausesMax) : [];
    // The `errors` of a validation library are data, and may quote the input.
    return [...causes, ...(name === 'AggregateError' ? members : members.filter(isError))];
  } catch {
    return causes;
  }
}

/** What identifies a value without a message. Its other values are left out: those of an HTTP client's error include credentials. */
function labelOf(value: unknown, hasCauses: boolean): string {
  const name = textField(value, 'name');
  const isGeneric = name === 'Error' || (name === 'AggregateError' && hasCauses);
  const status = textField(value, 'status') || textField(value, 'statusCode');
  const label = [isGeneric ? '' : name, textField(value, 'code'), status && `status ${status}`]
    .filter(Boolean)
    .join(' ');
  if (label !== '' || isGeneric || hasCauses || typeof value !== 'object') return label;
  try {
    const keys = Object.keys(value ?? {}).slice(0, KEYS_MAX);
    return keys.length === 0 ? '' : `an object with the keys ${keys.join(', ')}`;
  } catch {
    return '';
  }
}

function textField(value: unknown, name: string): string {
  const field = fieldOf(value, name);
  return typeof field === 'string' || typeof field === 'number' ? String(field) : '';
}

/** What follows the words of `schemaMismatch`. */
const QUOTED_VALUE = /(?<=does not match its schema): .*/s;
/** A password may contain an unescaped `@` or `/`. A port followed by a path with an `@` looks the same, and is masked too. */
const URL_CREDENTIALS = /(?<=:\/\/)(?:[^\s/:]*:(?:(?!:\/\/)\S){0,4096}|[^\s/]+)(?=@)/g;
/** A step of a path that `formatPath` has written. */
const QUOTED_KEY = /\["(?:[^"\\]|\\.)*"\]/g;
const REASONS_WITH_PATH = ['INPUT_INVALID', 'OUTPUT_INVALID', 'MESSAGE_TOO_LARGE'];
const FIELD_OR_INDEX = /^[\p{L}_$]*(\d{1,3}[\p{L}_$]*)?$/u;
/** Leaves space for the causes after a long message. */
const DESCRIPTION_CHARS_MAX = 4_096;
const KEYS_MAX = 8;
