import type { StandardSchemaV1 } from '@standard-schema/spec';
import { expect } from 'chai';
import * as v from 'valibot';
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

  // zod is no dependency. These schemas call their parts and collect violations as its schemas do.
  const standard = (validate: (value: unknown) => unknown) => ({ version: 1, vendor: 'zod', validate });

  function zod3(_def: object, _parse: (input: Zod3Input) => { status: string }) {
    const validate = (data: unknown): object => {
      const common = { issues: [] };
      return schema._parse({ data, parent: { common } }).status === 'valid' ? { value: data } : common;
    };
    const schema = { _def, _parse, '~standard': standard(validate) };
    return schema;
  }

  function zod3Union(...tests: ((item: unknown) => boolean)[]) {
    const options = tests.map((test) =>
      zod3({ type: v.any() }, ({ data, parent: { common } }) => {
        for (const item of data as unknown[]) if (!test(item)) common.issues.push({ message: 'wrong item' });
        return { status: common.issues.length === 0 ? 'valid' : 'aborted' };
      }),
    );
    return zod3({ options }, ({ data, parent }) => {
      const passes = options.some(
        ({ _parse }) => _parse({ data, parent: { common: { issues: [] } } }).status === 'valid',
      );
      if (!passes) parent.common.issues.push({ message: 'no option' });
      return { status: passes ? 'valid' : 'aborted' };
    });
  }

  function zod4(def: object, run: (payload: Zod4Payload, context: object) => Zod4Payload) {
    const validate = (value: unknown) => {
      const { issues } = schema._zod.run({ value, issues: [] }, {});
      return issues.length === 0 ? { value } : { issues };
    };
    const schema = { _zod: { def, run }, '~standard': standard(validate) };
    return schema;
  }

  it('end each option of a union of zod 3, without failing the others', async () => {
    const schema = zod3Union(isText, Number.isInteger);
    expect(await check(schema, listOf(1))).to.deep.equal(listOf(1));
    expect(checks).to.equal(17);
    expect((await issuesOf(schema, listOf(null)))[0]?.message).to.equal('no option');
  });

  it('end a nested array of zod 4, whose incomplete value then reaches no refinement', async () => {
    const texts = zod4({ element: v.any() }, (payload) => {
      for (const item of payload.value as unknown[]) {
        if (!isText(item)) payload.issues.push({ message: 'wrong item', continue: true });
      }
      return payload;
    });
    const schema = zod4({ shape: { texts } }, ({ value }, context) => {
      expect(context).to.deep.equal({ abortEarly: true });
      const parsed = texts._zod.run({ value: (value as { texts: unknown }).texts, issues: [] }, context);
      if (parsed.issues.every((issue) => issue.continue)) expect.fail('the refinement has run');
      return parsed;
    });
    const { run } = texts._zod;
    expect(await issuesOf(schema, { texts: listOf(1) })).to.have.length(16);
    expect(checks).to.equal(17);
    expect(texts._zod.run).to.equal(run);
  });
});

interface Zod3Input {
  readonly data: unknown;
  readonly parent: { readonly common: { readonly issues: object[] } };
}

interface Zod4Payload {
  readonly value: unknown;
  readonly issues: { message: string; continue: boolean }[];
}
