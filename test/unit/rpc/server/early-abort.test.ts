import type { StandardSchemaV1 } from '@standard-schema/spec';
import { expect } from 'chai';
import * as v from 'valibot';
import { z as z4 } from 'zod';
import { z as z3 } from 'zod3';
import { z as earlyZ4 } from 'zod3/v4';
import { defineActor } from '../../../../src/actors/index.js';
import type { RpcError } from '../../../../src/base/index.js';
import { unary } from '../../../../src/index.js';
import { checkInput } from '../../../../src/rpc/server/schemas.js';

const check = async (schema: unknown, message: unknown) =>
  checkInput({} as never, undefined as never, schema as StandardSchemaV1, message);
const listOf = (item: unknown, length = 2_000) => Array.from({ length }, () => item);

async function issuesOf(schema: unknown, message: unknown): Promise<{ message: string; path: string }[]> {
  const error: RpcError = await check(schema, message).then(
    () => expect.fail('the message has passed'),
    (thrown) => thrown,
  );
  expect(error.reason).to.equal('INPUT_INVALID');
  return (error.details as { issues: { message: string; path: string }[] }).issues;
}

describe('the violations that a schema collects', () => {
  let checks: number;
  const isText = (value: unknown) => {
    checks++;
    return typeof value === 'string';
  };
  beforeEach(() => {
    checks = 0;
  });

  describe('with Valibot', () => {
    const Text = v.custom(isText);
    const Texts = v.array(Text);

    it('end at the first one in a large message, wherever its values are', async () => {
      const Actor = defineActor('texts', { add: unary({ input: Texts }) });
      const cases = [
        [Texts, listOf(1), '0'],
        [v.objectAsync({ texts: Texts }), { texts: listOf(1) }, 'texts.0'],
        [v.map(v.number(), Text), new Map(listOf(1).entries()), '0'],
        [v.record(v.string(), Text), new Uint8Array(2_000), '0'],
        [Actor.methods.add.input, { key: 'a', input: listOf(1) }, '0'],
      ] as const;
      for (const [schema, message, path] of cases) {
        checks = 0;
        expect((await issuesOf(schema, message)).map((issue) => issue.path)).to.deep.equal([path]);
        expect(checks).to.equal(1);
      }
    });

    it('are several in a small message, also after a large one', async () => {
      await issuesOf(Texts, listOf(1));
      expect(await issuesOf(Texts, listOf(1, 5))).to.have.length(5);
    });

    it('do not keep a large valid message from passing, with one run of each check', async () => {
      expect(await check(v.union([v.array(v.number()), Texts]), listOf('a'))).to.deep.equal(listOf('a'));
      expect(checks).to.equal(2_000);
    });

    it('keep the global configuration, and the checks of a wrapper', async () => {
      const Localized = v.array(v.string((issue) => String(issue.lang)));
      v.setGlobalConfig({ lang: 'de' });
      try {
        expect((await issuesOf(Localized, listOf(1)))[0]?.message).to.equal('de');
      } finally {
        v.deleteGlobalConfig();
      }
      const validate = () => ({ issues: [{ message: 'blocked' }] });
      const wrapper = Object.freeze({ ...Texts, '~standard': { ...Texts['~standard'], validate } });
      expect((await issuesOf(wrapper, listOf('a')))[0]?.message).to.equal('blocked');
    });
  });

  // Their types differ, but these tests use only what they have in common.
  const ZODS = { 'zod 3': z3, 'the first zod 4': earlyZ4, 'zod 4': z4 } as unknown as Record<string, typeof z4>;
  for (const [name, z] of Object.entries(ZODS)) {
    describe(`with ${name}`, () => {
      const Text = z.unknown().refine(isText);
      const Texts = z.array(Text);

      it('end early in a large message, wherever its values are', async () => {
        const cases = [
          [Texts, listOf(1)],
          [z.object({ texts: Texts.optional() }), { texts: listOf(1) }],
          [z.array(Texts), listOf(listOf(1, 100), 100)],
          [z.record(z.string(), Text), Object.fromEntries(listOf(1).map((item, at) => [`k${at}`, item]))],
        ] as const;
        for (const [schema, message] of cases) {
          checks = 0;
          expect(await issuesOf(schema, message)).to.not.be.empty;
          expect(checks).to.be.below(500);
        }
      });

      it('are several in a small message, also after a large one', async () => {
        await issuesOf(Texts, listOf(1));
        expect(await issuesOf(Texts, listOf(1, 5))).to.have.length(5);
        expect(Texts.safeParse(listOf(1)).error?.issues).to.have.length(2_000);
      });

      it('end one option of a union without failing the others', async () => {
        const schema = z.union([z.array(z.number()), Texts]);
        expect(await check(schema, listOf('a'))).to.deep.equal(listOf('a'));
        expect(checks).to.equal(2_000);
        expect(await issuesOf(schema, listOf(null))).to.not.be.empty;
      });

      it('let no refinement see an incomplete value', async () => {
        const schema = z
          .object({ texts: Texts })
          .refine(({ texts }) => expect(texts).to.have.length(2_000).and.not.include(undefined));
        expect(await issuesOf(schema, { texts: listOf(1) })).to.not.be.empty;
      });
    });
  }
});
