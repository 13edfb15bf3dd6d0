import { MalformedBytes } from '../../base/index.js';
import { decodeTrusted } from './decode.js';
import { type Layout, layoutOf, type NamedField } from './layout.js';
import { type Draft, int64Of, type Message, type Schema } from './schema.js';

/**
 * The JSON form of a message (https://protobuf.dev/programming-guides/json), with the names of the `.proto` file as etcd writes
 * it: bytes in base64, 64-bit integers as strings, without fields that have their default.
 */
export function toJson<S extends Schema>(schema: S, draft: Draft<S>): Record<string, unknown> {
  return objectOf(layoutOf(schema), draft);
}

/** Like {@link toJson}, for a message that this director has encoded. */
export function encodedToJson(schema: Schema, encoded: Buffer): Record<string, unknown> {
  const layout = layoutOf(schema);
  return objectOf(layout, decodeTrusted(layout, encoded));
}

/** Reads the JSON form. Names may be those of the `.proto` file or in camelCase. @throws MalformedBytes */
export function fromJson<S extends Schema>(schema: S, json: unknown): Message<S> {
  return messageOf(layoutOf(schema), json, 0) as Message<S>;
}

function objectOf(layout: Layout, values: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const object: Record<string, unknown> = {};
  for (const field of layout.fields) {
    const value = values[field.name];
    if (value === undefined || value === 0 || value === false || (value as string | Uint8Array).length === 0) continue;
    object[field.name] = field.isRepeated
      ? (value as unknown[]).map((item) => jsonOf(field, item))
      : jsonOf(field, value);
  }
  return object;
}

function jsonOf(field: NamedField, value: unknown): unknown {
  switch (field.kind) {
    case 'integer':
    case 'int64':
      return String(value);
    case 'enumeration':
      return field.names[value as number] ?? value;
    case 'key':
      return Buffer.from(value as string, 'latin1').toString('base64');
    case 'bytes':
      return Buffer.from(value as Uint8Array).toString('base64');
    case 'message':
      return objectOf(
        field.layout(),
        Buffer.isBuffer(value) ? decodeTrusted(field.layout(), value) : (value as Record<string, unknown>),
      );
    default:
      return value;
  }
}

function messageOf(layout: Layout, json: unknown, depth: number): Record<string, unknown> {
  if (typeof json !== 'object' || json === null || Array.isArray(json))
    throw new MalformedBytes('an object is expected');
  if (depth > DEPTH_MAX) throw new MalformedBytes('messages are nested too deeply');
  const message: Record<string, unknown> = { ...layout.defaults };
  for (const name of layout.lists) message[name] = [];
  for (const [name, value] of Object.entries(json)) {
    const field = layout.byJsonName.get(name);
    // etcd ignores fields that it does not know.
    if (field === undefined || value === null) continue;
    if (!field.isRepeated) message[field.name] = decoded(field, value, depth);
    else if (Array.isArray(value)) message[field.name] = value.map((item) => decoded(field, item, depth));
    else throw new MalformedBytes(`${name} must be a list`);
  }
  return message;
}

function decoded(field: NamedField, value: unknown, depth: number): unknown {
  switch (field.kind) {
    case 'message':
      return messageOf(field.layout(), value, depth + 1);
    case 'flag':
      if (typeof value === 'boolean') return value;
      break;
    case 'text':
      if (typeof value === 'string') return value;
      break;
    case 'integer':
      if (/^-?\d{1,20}$/.test(String(value))) return Number(value);
      break;
    case 'int64':
      if (/^-?\d{1,20}$/.test(String(value))) return int64Of(BigInt.asIntN(64, BigInt(String(value))));
      break;
    case 'enumeration': {
      const number = typeof value === 'string' ? field.names.indexOf(value) : value;
      if (Number.isInteger(number) && (number as number) >= 0) return number;
      break;
    }
    default:
      if (typeof value !== 'string' || !isBase64(value)) break;
      return field.kind === 'bytes' ? Buffer.from(value, 'base64') : Buffer.from(value, 'base64').toString('latin1');
  }
  throw new MalformedBytes(`${field.name} cannot be ${JSON.stringify(value).slice(0, 40)}`);
}

/** Whether the text is base64 with the usual or the URL alphabet, with or without padding. */
function isBase64(text: string): boolean {
  return /^[\w+/-]*={0,2}$/.test(text) && text.replace(/=+$/, '').length % 4 !== 1;
}

const DEPTH_MAX = 64;
