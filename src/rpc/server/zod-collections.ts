/** Finds the parts of a schema of zod 3 or 4 that accept any number of items: arrays, records, maps and their like. */

/** Returns the objects that have the parse methods of those parts. */
export function zodCollections(root: object): object[] {
  const known = collections.get(root);
  if (known !== undefined) return known;
  const found: object[] = [];
  const schemas = new Set<ZodSchema>([root]);
  for (const schema of schemas) {
    if (schemas.size > SCHEMAS_MAX) break;
    const definition = schema._zod?.def ?? schema._def ?? {};
    const items = ITEM_KEYS.map((key) => definition[key]).filter(isSchema);
    if (items.length > 0 && !isStrictOrLoose(definition)) found.push(schema._zod ?? schema);
    const fields = Object.values(schema.shape ?? definition.shape ?? {});
    const others = [schema._zod?.innerType, ...PART_KEYS.flatMap((key) => definition[key])];
    for (const part of [...items, ...fields, ...others].filter(isSchema)) schemas.add(part);
  }
  collections.set(root, found);
  return found;
}

/** Strict and loose objects of zod 4 have a `catchall`, but report at most one violation for all their other keys. */
function isStrictOrLoose({ catchall }: Record<string, unknown>): boolean {
  return isSchema(catchall) && ['never', 'unknown'].includes(catchall._zod?.def.type as string);
}

function isSchema(value: unknown): value is ZodSchema {
  return typeof value === 'object' && value !== null && '~standard' in value;
}

interface ZodSchema {
  /** zod 4; `innerType` is the target of `lazy`. */
  readonly _zod?: { readonly def: Record<string, unknown>; readonly innerType?: unknown };
  /** zod 3 */
  readonly _def?: Record<string, unknown>;
  readonly shape?: object;
}

const collections = new WeakMap<object, object[]>();
/** Named, because reading all keys of a definition would call the function that creates a default value. */
const ITEM_KEYS = ['element', 'type', 'valueType', 'rest', 'catchall'];
const PART_KEYS = ['innerType', 'schema', 'in', 'out', 'left', 'right', 'options', 'items', 'keyType'];
/** A recursive schema may create new parts without end. */
const SCHEMAS_MAX = 10_000;
