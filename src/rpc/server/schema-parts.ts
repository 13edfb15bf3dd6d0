/** Inspects the parts of a schema of Valibot, zod 3 or zod 4. */

export interface SchemaParts {
  readonly all: ReadonlySet<object>;
  /** The objects with the parse methods of zod's parts that accept any number of items: arrays, records, maps and their like. */
  readonly collections: readonly object[];
  /** Whether a part may compute a valid result from the violations of another, as `catch` does. Also true if some are unknown. */
  readonly readsViolations: boolean;
}

export function schemaParts(root: object): SchemaParts {
  return partsOf.getOrInsertComputed(root, inspect);
}

function inspect(root: object): SchemaParts {
  const schemas = new Set<Schema>([root]);
  const found = { all: schemas, collections: [] as object[], readsViolations: false };
  const targets = new Map<Getter, unknown>();
  for (const schema of schemas) {
    if (schemas.size > SCHEMAS_MAX) return { ...found, readsViolations: true };
    const definition = schema._zod?.def ?? schema._def ?? (schema as Definition);
    const items = ITEM_KEYS.map((key) => definition[key]).filter(isSchema);
    if (items.length > 0 && !isStrictOrLoose(definition)) found.collections.push(schema._zod ?? schema);
    const getter = definition.getter as Getter | undefined;
    const target = getter && (schema._zod?.innerType ?? targets.getOrInsertComputed(getter, targetOf));
    found.readsViolations ||= readsViolations(definition) || (getter !== undefined && !isSchema(target));
    const fields = Object.values(schema.shape ?? definition.shape ?? definition.entries ?? {});
    const others = PART_KEYS.flatMap((key) => definition[key]);
    for (const part of [...items, ...fields, target, ...others].filter(isSchema)) schemas.add(part);
  }
  return found;
}

/** An intersection of zod 4 accepts the keys that only one of its sides rejects. */
function readsViolations({ catchValue, fallback, type }: Definition): boolean {
  return catchValue !== undefined || typeof fallback === 'function' || type === 'intersection';
}

/** The schema of a `lazy`. In Valibot it may depend on the input, and is then unknown. */
function targetOf(getter: Getter): unknown {
  return getter.length === 0 && getter.constructor === Function ? getter() : undefined;
}

/** Strict and loose objects of zod 4 have a `catchall`, but report at most one violation for all their other keys. */
function isStrictOrLoose({ catchall }: Definition): boolean {
  return isSchema(catchall) && ['never', 'unknown'].includes(catchall._zod?.def.type as string);
}

function isSchema(value: unknown): value is Schema {
  return typeof value === 'object' && value !== null && '~standard' in value;
}

/** A schema of Valibot is its own definition. */
interface Schema {
  /** zod 4; `innerType` is the target of `lazy`. */
  readonly _zod?: { readonly def: Definition; readonly innerType?: unknown };
  /** zod 3 */
  readonly _def?: Definition;
  readonly shape?: object;
}

type Getter = () => unknown;
type Definition = Readonly<Record<string, unknown>>;

const partsOf = new WeakMap<object, SchemaParts>();
/** Named, because reading all keys of a definition would call the function that creates a default value. */
const ITEM_KEYS = ['element', 'type', 'valueType', 'rest', 'catchall'];
const ZOD_KEYS = ['innerType', 'schema', 'in', 'out', 'left', 'right', 'options', 'items', 'keyType'];
const PART_KEYS = [...ZOD_KEYS, 'item', 'key', 'value', 'wrapped', 'pipe'];
/** A recursive schema may create new parts without end. */
const SCHEMAS_MAX = 10_000;
