import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT } from './project-root.js';

const BEFORE = `
  interface Named { name: string }
  export interface Job<Out> extends Named { id: string; note?: string; limits: { tries: number }; status(): Promise<Status<Out>[]> }
  interface Status<Out> { output: Out }
  interface LongStatus<Out> extends Status<Out> { log: string }
  interface TimedJob<Out> extends Job<Out> { ageMs: number }
  export interface Method { (input: string): Job<string>; lines(): AsyncIterable<string> }
  interface Current { attempt: number }
  interface LastCurrent extends Current { isLast: boolean }
  export function jobOf(): Current | undefined;
  export function listen(listener: (event: { at: number }) => void): void;
  export type Event = { type: 'added'; key: string } | { type: 'removed' };
  export type Callers<M> = { [K in keyof M]: M[K] extends string ? Caller<M[K]> : never };
  interface Caller<In> { call(input: In): void }
  export type Counts = Record<'waiting', number>;
  export class Client { submit(): Job<number>; stats(): { calls: number } }
  export abstract class Store { abstract load(): string }
  export const REASONS: Readonly<Record<'LOST', string>>;
  declare const schema: { rpc: { lanes: number } };
  export type Settings = Readonly<typeof schema>;
  export {};`;

/** What changes, the text that is replaced, its replacement, and what mocks then lack. */
const CASES: readonly (readonly [string, string, string, string?])[] = [
  ['a member of an interface', 'id: string', 'id: string; x(): void', 'member Job.x'],
  ['a member that may be undefined', 'id: string', 'id: string; x: 1 | undefined', 'member Job.x'],
  ['an optional member that becomes required', 'note?', 'note', 'member Job.note'],
  ['an inherited member', 'name: string', 'name: string; x: 1', 'member Job.x'],
  ['a new supertype', 'extends Named', 'extends Named, Current', 'member Job.attempt'],
  ['a nested member', 'tries: number', 'tries: number; x: 1', 'member Job.limits.x'],
  ['a member of a type argument', 'output: Out', 'output: Out; x: 1', 'member Job.status().x'],
  ['a member of a callable type', 'lines()', 'x: 1; lines()', 'member Method.x'],
  ['an overload', 'lines()', '(): number; lines()', 'signature Method(): number'],
  ['a member of a result that is not exported', 'attempt: number', 'attempt: number; x: 1', 'member jobOf().x'],
  ["a member of a callback's argument", 'at: number', 'at: number; x: 1', 'member listen(listener)(event).x'],
  ['a member of a variant', 'key: string', 'key: string; x: 1', 'member Event.x'],
  ['a member behind mapped and conditional types', '{ call(', '{ x: 1; call(', 'member Callers.x'],
  ['a key of a record', "'waiting'", "'waiting' | 'x'", 'member Counts.x'],
  ["a member of a class's result", 'calls: number', 'calls: number; x: 1', 'member Client.stats().x'],
  ['an abstract member', 'abstract load', 'abstract x: 1; abstract load', 'member Store.x'],
  ['a subtype that a mock would have to return', 'Promise<Status', 'Promise<LongStatus', 'member Job.status().log'],
  ['a larger built-in type in a mock', 'AsyncIterable', 'AsyncIterableIterator', 'member Method.lines().next'],
  ['an optional member', 'id: string', 'id: string; x?: { y: 1 }'],
  ['a subtype that a function returns', 'jobOf(): Current', 'jobOf(): LastCurrent'],
  ['an intersection that a function returns', 'jobOf(): Current', 'jobOf(): Current & { x: 1 }'],
  ['a generic subtype that a class returns', 'submit(): Job', 'submit(): TimedJob'],
  ['a member of a class', 'submit()', 'x(): void; static y: 1; submit()'],
  ['a new variant', "{ type: 'removed' }", "{ type: 'removed' } | { type: 'moved'; to: string }"],
  ['a key of a constant', "'LOST'", "'LOST' | 'MOVED'"],
  ['a setting that derives from a schema', 'lanes: number', 'lanes: number; x: 1'],
];

describe('the comparison of types that programs may mock', () => {
  let compare: (before: string, after: string) => string[];
  let folder: string;
  const pathOf = (name: string | number): string => join(folder, `${name}.d.ts`);
  const write = (name: string | number, text: string): string => {
    writeFileSync(pathOf(name), text);
    return pathOf(name);
  };
  const reportOf = (version: string): string => join(PROJECT_ROOT, 'test/compat/reports', version, 'types.d.ts');
  before(async () => {
    const load = (file: string) => import(pathToFileURL(join(PROJECT_ROOT, 'scripts/surface', file)).href);
    const { readDeclarations } = await load('compare-types.mjs');
    const { compareMocks } = await load('compare-mocks.mjs');
    folder = temporaryDirectory();
    const changed = CASES.map(([, from, to], at) => write(at, BEFORE.replace(from, to)));
    const program = readDeclarations([write('before', BEFORE), ...changed, reportOf('0.4.0'), reportOf('0.5.0')]);
    compare = (before, after) =>
      compareMocks(program, before, after).map((finding: string) => finding.replace(/ is missing from .*/, ''));
  });

  for (const [at, [change, from, , lacking]] of CASES.entries()) {
    it(`${lacking === undefined ? 'accepts' : 'reports'} ${change}`, () => {
      expect(BEFORE).to.include(from);
      expect(compare(pathOf('before'), pathOf(at))).to.deep.equal(lacking === undefined ? [] : [lacking]);
    });
  }

  it('reports the additions of 0.5.0 that broke mocks for 0.4.0', () => {
    expect(compare(reportOf('0.4.0'), reportOf('0.5.0'))).to.have.members([
      'member index.ClientStats.callsShed',
      'member index.ServerCounters.callsShed',
      'member index.ServerCounters.refusedUnready',
      'member jobs.Job.input',
      'member jobs.JobMethod.cancelAll',
      'member jobs.JobMethod.retryAll',
      'member jobs.jobOf().isLastAttempt',
    ]);
  });
});
