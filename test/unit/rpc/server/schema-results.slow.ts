import type { StandardSchemaV1 } from '@standard-schema/spec';
import { expect } from 'chai';
import * as fc from 'fast-check';
import * as v from 'valibot';
import { z as z4 } from 'zod';
import { z as z3 } from 'zod3';
import { z as earlyZ4 } from 'zod3/v4';
import { LIMITS } from '../../../../src/base/index.js';
import { runSchema } from '../../../../src/rpc/server/run-schema.js';
import { checkInput } from '../../../../src/rpc/server/schemas.js';

type Schema = StandardSchemaV1;

/** A schema in no particular library. `summary` recovers with what it can see of the failure. */
type Shape =
  | { kind: 'text' | 'count' }
  | { kind: Wrapper; of: Shape }
  | { kind: 'object' | 'union' | 'intersection'; of: Shape; and: Shape };

const WRAPPERS = [
  'array',
  'record',
  'optional',
  'lazy',
  'constant',
  'summary',
  'refined',
  'awaited',
  'reparsed',
] as const;
type Wrapper = (typeof WRAPPERS)[number];

type Library = Record<Shape['kind'], (...parts: never[]) => unknown> & { custom(check: Check): unknown };
type Check = (value: unknown) => boolean;

const isUsual = (value: unknown): boolean => JSON.stringify(value ?? null).length % 7 > 0;

function zod(z: typeof z4): Library {
  type Zod = z4.ZodType;
  return {
    text: () => z.string().min(1),
    count: () => z.number(),
    custom: (check) => z.unknown().refine(check),
    array: (of: Zod) => z.array(of),
    record: (of: Zod) => z.record(z.string(), of),
    optional: (of: Zod) => of.optional(),
    lazy: (of: Zod) => z.lazy(() => of),
    constant: (of: Zod) => of.catch('caught'),
    summary: (of: Zod) => of.catch(({ error }: z4.core.$ZodCatchCtx) => error.issues.map(({ path }) => path?.join())),
    refined: (of: Zod) => of.refine(isUsual),
    awaited: (of: Zod) =>
      z
        .any()
        .transform(async (value) => value)
        .pipe(of),
    reparsed: (of: Zod) =>
      z.union([of, z.any().transform((value) => synchronously(of, value)?.issues?.length ?? 'unknown')]),
    object: (of: Zod, and: Zod) => z.object({ a: of, b: and }),
    union: (of: Zod, and: Zod) => z.union([of, and]),
    intersection: (of: Zod, and: Zod) => z.intersection(of, and),
  };
}

type Valibot = v.GenericSchema;

/** Its synchronous parts cannot contain asynchronous ones, so `awaited` is a part that depends on the input instead. */
const VALIBOT: Library = {
  text: () => v.pipe(v.string(), v.minLength(1)),
  count: () => v.number(),
  custom: (check) => v.custom(check),
  array: (of: Valibot) => v.array(of),
  record: (of: Valibot) => v.record(v.string(), of),
  optional: (of: Valibot) => v.optional(of),
  lazy: (of: Valibot) => v.lazy(() => of),
  constant: (of: Valibot) => v.pipe(v.fallback(of, 'caught')),
  summary: (of: Valibot) =>
    v.fallback(of, (dataset?: v.OutputDataset<unknown, v.BaseIssue<unknown>>) => [
      dataset?.value,
      dataset?.issues?.length,
    ]),
  refined: (of: Valibot) => v.message(v.pipe(of, v.check(isUsual)), 'unusual'),
  awaited: (of: Valibot) => v.lazy((_input) => of),
  reparsed: (of: Valibot) =>
    v.union([
      of,
      v.pipe(
        v.any(),
        v.transform((value) => synchronously(of, value)?.issues?.length),
      ),
    ]),
  object: (of: Valibot, and: Valibot) => v.object({ a: of, b: and }),
  union: (of: Valibot, and: Valibot) => v.union([of, and]),
  intersection: (of: Valibot, and: Valibot) => v.intersect([of, and]),
};

const LIBRARIES = {
  'zod 3': zod(z3 as never),
  'the first zod 4': zod(earlyZ4 as never),
  'zod 4': zod(z4),
  Valibot: VALIBOT,
};

/** zod drops some of its promises, whose rejections would fail the test. */
function validate(schema: Schema, value: unknown) {
  return runSchema(schema, () => schema['~standard'].validate(value));
}

function synchronously(schema: Schema, value: unknown): StandardSchemaV1.Result<unknown> | undefined {
  const result = validate(schema, value);
  return result instanceof Promise ? undefined : result;
}

function build(library: Library, shape: Shape): Schema {
  const [of, and] = ['of', 'and'].map((key) => Reflect.get(shape, key)).map((part) => part && build(library, part));
  return library[shape.kind](of as never, and as never) as Schema;
}

function shapes(depth: number): fc.Arbitrary<Shape> {
  const leaf = fc.record({ kind: fc.constantFrom('text' as const, 'count' as const) });
  if (depth === 0) return leaf;
  const of = shapes(depth - 1);
  return fc.oneof(
    { arbitrary: leaf, weight: 1 },
    { arbitrary: fc.record({ kind: fc.constantFrom('array' as const, 'record' as const), of }), weight: 4 },
    { arbitrary: fc.record({ kind: fc.constantFrom(...WRAPPERS), of }), weight: 6 },
    { arbitrary: fc.record({ kind: fc.constantFrom('object', 'union', 'intersection'), of, and: of }), weight: 3 },
  ) as fc.Arbitrary<Shape>;
}

/** A value of that shape. Its outermost collections have more items than an error reports, and every `period`th leaf is wrong. */
function sampleOf(shape: Shape, period: number, leaves = { count: 0 }, length = 60): unknown {
  const part = (of: Shape, size = length) => sampleOf(of, period, leaves, size);
  if (!('of' in shape)) return ++leaves.count % period === 0 ? null : { text: 'a', count: 1 }[shape.kind];
  if (shape.kind === 'object') return { a: part(shape.of), b: part(shape.and) };
  if (shape.kind === 'union') return part(period % 2 === 0 ? shape.of : shape.and);
  if (shape.kind !== 'array' && shape.kind !== 'record') return part(shape.of);
  const items = Array.from({ length }, () => part(shape.of, 2));
  return shape.kind === 'array' ? items : Object.fromEntries(items.map((item, at) => [`k${at}`, item]));
}

/** What the handler gets, or `undefined` if the call fails. */
async function received(schema: Schema, message: unknown): Promise<{ value: unknown } | undefined> {
  try {
    return { value: await checkInput({} as never, undefined as never, schema, message) };
  } catch {
    return undefined;
  }
}

async function ownResult(schema: Schema, message: unknown): Promise<{ value: unknown } | undefined> {
  try {
    const result = await validate(schema, message);
    return result.issues === undefined ? { value: result.value } : undefined;
  } catch {
    // zod 4 throws if it cannot merge an intersection.
    return undefined;
  }
}

describe('the input of a handler', () => {
  // Only a message with many values is stopped early.
  const padding = new Uint8Array(1_001);

  for (const [name, library] of Object.entries(LIBRARIES)) {
    it(`is exactly what ${name} returns, for any schema`, async () => {
      let accepted = 0;
      const periods = fc.constantFrom(1, 2, 3, 7, 1_000_000, 1_000_001);
      const property = fc.asyncProperty(shapes(4), periods, async (shape, period) => {
        const schema = build(library, { kind: 'object', of: shape, and: { kind: 'count' } });
        const message = { a: sampleOf(shape, period), b: 1, padding };
        const wanted = await ownResult(schema, message);
        expect(await received(schema, message)).to.deep.equal(wanted);
        if (wanted !== undefined) accepted++;
      });
      await fc.assert(property, { numRuns: 250 });
      expect(accepted).to.be.above(60);
    });

    it(`is rejected if ${name} would recover from more violations than the limit, which it does not collect`, async () => {
      let checks = 0;
      const isText = (value: unknown): boolean => ++checks > 0 && typeof value === 'string';
      const schema = library.summary(library.array(library.custom(isText) as never) as never) as Schema;
      const few = Array(5_000).fill(null);
      expect(await received(schema, few)).to.deep.equal(await ownResult(schema, few));

      checks = 0;
      const many = Array(4 * LIMITS.schemaViolationsMax).fill(null);
      expect(() => checkInput({} as never, undefined as never, schema, many))
        .to.throw('schemaViolationsMax')
        .that.includes({ reason: 'INPUT_INVALID' });
      expect(checks).to.be.below(LIMITS.schemaViolationsMax + 100);
    });

    // In Valibot, `refined` copies the configuration.
    const wrapper = name === 'Valibot' ? 'refined' : 'awaited';
    it(`is bounded in ${name} inside a part that is ${wrapper}, also for concurrent messages`, async () => {
      let checks = 0;
      const isText = (value: unknown): boolean => ++checks > 0 && typeof value === 'string';
      const texts = library.array(library.custom(isText) as never);
      const schema = library.summary(library[wrapper](texts as never) as never) as Schema;
      const many = Array(4 * LIMITS.schemaViolationsMax).fill(null);
      const few = Array(2_000).fill(null);
      const results = await Promise.all([few, many, many].map((message) => received(schema, message)));
      // An asynchronous parse of zod 3 starts the refinements of all items together. Only their violations are bounded.
      if (name !== 'zod 3') expect(checks).to.be.below(3 * LIMITS.schemaViolationsMax);
      expect(results).to.deep.equal([await ownResult(schema, few), undefined, undefined]);
    });
  }

  it('is what Valibot returns for a part that is derived from the whole schema during the validation', async () => {
    const entries = { id: v.number(), secret: v.optional(v.string()), padding: v.optional(v.any()) };
    const child: v.GenericSchema = v.optional(v.lazy((): v.GenericSchema => v.pick(Tree, ['id'])));
    const Tree = v.object({ ...entries, child });
    const message = { id: 1, padding, child: { id: 2, secret: 'x' } };
    expect(await received(Tree, message)).to.deep.equal({ value: { id: 1, padding, child: { id: 2 } } });
  });
});
