import { readFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';

export interface Import {
  readonly module: string;
  /** `*` stands for the whole module. */
  readonly name: string;
  readonly alias: string;
}

/** The compiler writes each of these on one line. Parsing the thousands of modules instead would take a minute. */
const STATEMENT = /^(?:import|export) (?:\{(.*)\} from |.* from )?'(\.[^']*)';/gm;
const cache = new Map<string, Import[]>();

/** What a compiled module imports or re-exports by a relative path. */
export function importsOf(file: string): readonly Import[] {
  const imports = cache.get(file) ?? readImports(file);
  cache.set(file, imports);
  return imports;
}

function readImports(file: string): Import[] {
  return [...readFileSync(file, 'utf8').matchAll(STATEMENT)].flatMap(([, bindings = '*', specifier]) => {
    const module = resolve(dirname(file), specifier!);
    const names = [...bindings.matchAll(/([\w$*]+)(?: as ([\w$]+))?/g)];
    return names.map(([, name = '', alias = name]) => ({ module, name, alias }));
  });
}
