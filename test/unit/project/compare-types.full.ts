import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT } from './project-root.js';

interface Comparison {
  readDeclarations(files: readonly string[]): unknown;
  compareTypes(program: unknown, before: string, after: string): string[];
}

const BEFORE = `
  export interface Options { name: string; retries?: number; mode?: 'fast' | 'safe' }
  export interface Store { get(key: string): Promise<Item | undefined> }
  interface Item { size: number }
  export type Event = { type: 'added'; id: string } | { type: 'removed'; id: string };
  export class Client {
    private constructor();
    static connect(options: Options, store?: Store): Promise<Client>;
    private secret;
    stats(): readonly Stats[];
  }
  interface Stats { calls: number }
  export const VERSION: string;
  export {};`;

/** What changes, the text that is replaced everywhere, its replacement, and the findings. */
const CASES: readonly (readonly [string, string, string, readonly string[]])[] = [
  ['a removed export', 'export const VERSION: string;', '', ['export VERSION is gone']],
  ['a removed method', 'stats(): readonly Stats[];', '', ['member Client.stats is gone']],
  ['a method that became private', 'stats(): readonly Stats[]', 'private stats', ['member Client.stats is gone']],
  ['a removed member of a result', 'calls: number', '', ['member Client.stats().calls is gone']],
  ['a member of another type', 'calls: number', 'calls: string', ['type number of Client.stats().calls is gone']],
  [
    'a removed choice',
    " | 'safe'",
    '',
    ['type "safe" of Options.mode is gone', 'type "safe" of Client.connect(options).mode is gone'],
  ],
  [
    'a removed variant',
    " | { type: 'removed'; id: string }",
    '',
    ['type { type: "removed"; id: string; } of Event is gone'],
  ],
  ['a removed parameter', ', store?: Store', '', ['parameter Client.connect(store) is gone']],
  ['a required parameter', 'store?:', 'store:', ['parameter Client.connect(store) has become required']],
  ['a required option', 'retries?:', 'retries:', ['member Client.connect(options).retries has become required']],
  [
    'a new method that users implement',
    '{ get(',
    '{ clear(): void; get(',
    ['member Client.connect(store).clear has become required'],
  ],
  [
    'a new member that users return',
    'size: number',
    'size: number; age: number',
    ['member Client.connect(store).get().age has become required'],
  ],
  ['a renamed type that is not exported', 'Stats', 'Figures', []],
  ['a renamed private member', 'secret', 'hidden', []],
  ['a new member of a result', 'calls: number', 'calls: number; errors: number', []],
  ['a new optional option', 'name: string', 'name: string; zone?: string', []],
  ['a new choice', "'safe'", "'safe' | 'slow'", []],
  ['a new export', 'export {};', 'export const NAME: string; export {};', []],
];

describe('the comparison of public types', () => {
  let comparison: Comparison;
  let program: unknown;
  let folder: string;
  const pathOf = (name: string | number): string => join(folder, `${name}.d.ts`);
  const write = (name: string | number, text: string): string => {
    writeFileSync(pathOf(name), text);
    return pathOf(name);
  };
  before(async () => {
    comparison = await import(pathToFileURL(join(PROJECT_ROOT, 'scripts/surface/compare-types.mjs')).href);
    folder = temporaryDirectory();
    const changed = CASES.map(([, from, to], at) => write(at, BEFORE.replaceAll(from, to)));
    program = comparison.readDeclarations([write('before', BEFORE), ...changed]);
  });

  for (const [at, [change, from, , findings]] of CASES.entries()) {
    it(`${findings.length === 0 ? 'accepts' : 'reports'} ${change}`, () => {
      expect(BEFORE).to.include(from);
      expect(comparison.compareTypes(program, pathOf('before'), pathOf(at))).to.deep.equal(findings);
    });
  }

  it('rejects declarations with an unknown name, whose type would match anything', () => {
    expect(() => comparison.readDeclarations([write('unknown', 'export const a: Lost;')])).to.throw(/'Lost'/);
  });
});
