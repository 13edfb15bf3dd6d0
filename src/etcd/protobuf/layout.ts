import type { Field, Schema } from './schema.js';

/** A schema in the form that the codec needs. It is made once for each schema. */
export interface Layout {
  readonly fields: readonly NamedField[];
  /** The fields by their number. */
  readonly byNumber: readonly (NamedField | undefined)[];
  /** The fields by their name, and by that name in camel case. JSON may have either. */
  readonly byJsonName: ReadonlyMap<string, NamedField>;
  /** Values of all fields of a message that has none of them. Lists are added to each message. */
  readonly defaults: Readonly<Record<string, unknown>>;
  readonly lists: readonly string[];
}

export interface NamedField {
  readonly name: string;
  readonly kind: Field['kind'];
  readonly isRepeated: boolean;
  /** Number and wire type, as they precede the value. */
  readonly tag: number;
  readonly tagBytes: number;
  /** The names of an enumeration. */
  readonly names: readonly string[];
  /** The layout of a message. */
  layout(): Layout;
}

export const WIRE = { varint: 0, delimited: 2, group: 3 } as const;

export function layoutOf(schema: Schema): Layout {
  const known = layouts.get(schema);
  if (known !== undefined) return known;
  const fields = Object.entries(schema).map(([name, field]) => namedField(name, field));
  const byNumber: NamedField[] = [];
  for (const field of fields) byNumber[field.tag >>> 3] = field;
  const single = fields.filter(({ isRepeated }) => !isRepeated);
  const layout: Layout = {
    fields,
    byNumber,
    byJsonName: new Map(fields.flatMap((field) => [camelCase(field.name), field.name].map((name) => [name, field]))),
    defaults: Object.fromEntries(single.map(({ name, kind }) => [name, DEFAULTS[kind]])),
    lists: fields.filter(({ isRepeated }) => isRepeated).map(({ name }) => name),
  };
  layouts.set(schema, layout);
  return layout;
}

function namedField(name: string, { number, kind, isRepeated, of }: Field): NamedField {
  const isVarint = kind === 'integer' || kind === 'int64' || kind === 'flag' || kind === 'enumeration';
  const tag = (number << 3) | (isVarint ? WIRE.varint : WIRE.delimited);
  return {
    name,
    kind,
    isRepeated,
    tag,
    tagBytes: tag < 0x80 ? 1 : 2,
    names: kind === 'enumeration' ? (of as readonly string[]) : [],
    layout: () => layoutOf((of as () => Schema)()),
  };
}

function camelCase(name: string): string {
  return name.replace(/_([a-zA-Z])/g, (_, letter: string) => letter.toUpperCase());
}

const layouts = new WeakMap<Schema, Layout>();
const DEFAULTS = {
  integer: 0,
  int64: 0,
  flag: false,
  text: '',
  bytes: new Uint8Array(0),
  key: '',
  enumeration: 0,
  message: undefined,
} as const;
