import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

/**
 * Compares every type and value that an ES module imports from a package with what CommonJS imports under the same name. They must
 * be one declaration, which implies that they are compatible with any type arguments, and after any module augmentation.
 *
 * @param folder a project in which the package is installed
 * @param entries import specifiers, such as `flotilla-rpc/actors`
 */
export function compareModuleSystems(folder: string, entries: readonly string[]): Comparison {
  const files = ['exports.mts', 'exports.cts'].map((name) => join(folder, name));
  for (const file of files) writeFileSync(file, entries.map((entry) => `import '${entry}';`).join('\n'));
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, lib: ['lib.es2023.d.ts'], types: [] });
  const [imported, required] = files.map((file) => exportsSeenBy(program, file)) as [Exports, Exports];
  const names = [...new Set([...imported.keys(), ...required.keys()])];
  const isSame = (name: string): boolean =>
    imported.get(name) !== undefined && imported.get(name) === required.get(name);
  return { same: names.filter(isSame), different: names.filter((name) => !isSame(name)) };
}

/** Names such as `flotilla-rpc/actors: ActorType`. */
interface Comparison {
  readonly same: readonly string[];
  readonly different: readonly string[];
}

type Exports = Map<string, ts.Declaration | undefined>;

function exportsSeenBy(program: ts.Program, file: string): Exports {
  const checker = program.getTypeChecker();
  const found: Exports = new Map();
  for (const statement of program.getSourceFile(file)!.statements) {
    const entry = (statement as ts.ImportDeclaration).moduleSpecifier as ts.StringLiteral;
    for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(entry)!)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      found.set(`${entry.text}: ${exported.name}`, symbol.declarations?.[0]);
    }
  }
  return found;
}
