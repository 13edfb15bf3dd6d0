/**
 * Describes protobuf messages (https://protobuf.dev/programming-guides/encoding) as data, from which the types, the codec
 * and the JSON form follow. The fields have the names of the `.proto` file, because the JSON form shows them.
 *
 * ```ts
 * const PutRequest = { key: key(1), value: bytes(2), lease: int64(3), prev_kv: flag(4) } as const satisfies Schema;
 * const { key, lease } = decodeMessage(PutRequest, buffer);
 * ```
 */
export type Schema = { readonly [name: string]: Field };

export interface Field<Kind extends FieldKind = FieldKind, Repeated extends boolean = boolean, Of = unknown> {
  /** The number of the field in the `.proto` file. */
  readonly number: number;
  readonly kind: Kind;
  readonly isRepeated: Repeated;
  /** The schema of a `message`, in a function because messages may contain themselves; the names of an `enumeration`. */
  readonly of: Of;
}

/**
 * - `integer`: int32, int64, uint64. Numbers beyond 2^53 lose their last digits
 * - `int64`: an {@link Int64}, for lease IDs, of which every digit counts
 * - `key`: bytes as a string with one character per byte, which is the form of keys in the metadata
 * - `enumeration`: a number
 */
export type FieldKind = 'integer' | 'int64' | 'flag' | 'text' | 'bytes' | 'key' | 'enumeration' | 'message';

/** An exact integer of 64 bits: a number if it is a safe integer, otherwise a bigint. */
export type Int64 = number | bigint;

export function int64Of(value: bigint): Int64 {
  return Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

/** A decoded message. Missing fields have the value 0, false or empty, and are `undefined` for messages. */
export type Message<S extends Schema> = { -readonly [Name in keyof S]: Decoded<S[Name]> };

/**
 * A message to be encoded, which may leave out what has the default. A message within it may be given in its encoded form.
 */
export type Draft<S extends Schema> = { readonly [Name in keyof S]?: Drafted<S[Name]> | undefined };

type Scalars = {
  integer: number;
  int64: Int64;
  flag: boolean;
  text: string;
  bytes: Uint8Array;
  key: string;
  enumeration: number;
};
type Decoded<F> =
  F extends Field<infer Kind, infer Repeated, infer Of>
    ? Kind extends keyof Scalars
      ? Repeated extends true
        ? Scalars[Kind][]
        : Scalars[Kind]
      : Repeated extends true
        ? Message<SchemaOf<Of>>[]
        : Message<SchemaOf<Of>> | undefined
    : never;
type Drafted<F> =
  F extends Field<infer Kind, infer Repeated, infer Of>
    ? Kind extends keyof Scalars
      ? Repeated extends true
        ? readonly Scalars[Kind][]
        : Scalars[Kind]
      : Repeated extends true
        ? readonly (Draft<SchemaOf<Of>> | Uint8Array)[]
        : Draft<SchemaOf<Of>> | Uint8Array
    : never;
type SchemaOf<Of> = Of extends () => infer S ? (S extends Schema ? S : never) : never;

type Scalar<Kind extends FieldKind> = Field<Kind, false, undefined>;

function scalar<Kind extends FieldKind>(kind: Kind): (number: number) => Scalar<Kind> {
  return (number) => ({ number, kind, isRepeated: false, of: undefined });
}

export const integer = scalar('integer');
export const int64 = scalar('int64');
export const flag = scalar('flag');
export const text = scalar('text');
export const bytes = scalar('bytes');
export const key = scalar('key');

/** @param names of the values 0, 1, 2 and so on, which the JSON form uses */
export function enumeration(number: number, names: readonly string[]): Field<'enumeration', false, readonly string[]> {
  return { number, kind: 'enumeration', isRepeated: false, of: names };
}

export function message<S extends Schema>(number: number, of: () => S): Field<'message', false, () => S> {
  return { number, kind: 'message', isRepeated: false, of };
}

export function repeated<Kind extends FieldKind, Of>(field: Field<Kind, false, Of>): Field<Kind, true, Of> {
  return { ...field, isRepeated: true };
}
