import { expect } from 'chai';

/** A schema of Valibot, as far as it is looked at here. */
interface Schema {
  readonly type: string;
  readonly entries?: Readonly<Record<string, Schema>>;
  readonly wrapped?: Schema;
  readonly '~standard': { validate(value: unknown): { readonly issues?: readonly unknown[] } };
}

const MODULES = ['access', 'admin', 'gossip', 'metadata', 'node', 'registry'];
const WRONG_ITEMS = Array.from({ length: 1_000 }, () => []);

/** A value with a thousand mistakes in each list and each record. */
function mistakesFor({ type, entries, wrapped }: Schema): unknown {
  if (wrapped !== undefined) return mistakesFor(wrapped);
  if (entries === undefined) return type === 'record' ? { ...WRONG_ITEMS } : WRONG_ITEMS;
  return Object.fromEntries(Object.entries(entries).map(([name, entry]) => [name, mistakesFor(entry)]));
}

describe('the schemas of what peers send to the services of Flotilla', () => {
  it('do not describe each mistake in a long list, which would take seconds', async () => {
    const issues = new Map<string, number>();
    for (const folder of MODULES) {
      const exported: Record<string, { name?: string; methods?: Record<string, { input?: Schema }> }> = await import(
        `../../../src/${folder}/index.js`
      );
      for (const { name, methods = {} } of Object.values(exported)) {
        for (const [method, { input }] of Object.entries(methods)) {
          if (input !== undefined)
            issues.set(`${name}.${method}`, input['~standard'].validate(mistakesFor(input)).issues?.length ?? 0);
        }
      }
    }
    expect([...issues.keys()]).to.include('flotilla.registry.report');
    expect([...issues].filter(([, count]) => count > 100)).to.deep.equal([]);
  });
});
