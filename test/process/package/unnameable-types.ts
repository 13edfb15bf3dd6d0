import { join } from 'node:path';
import ts from 'typescript';

/**
 * Returns the errors of a project with `declaration: true` that exports whatever it can get from a package: the results of all
 * functions, methods and properties, and of theirs. Each entry point is compiled alone, because the compiler takes names only
 * from the files that it has loaded. To save time, a type is checked only with the first entry point that leads to it.
 *
 * @param folder a project in which the package is installed
 * @param entries import specifiers, such as `flotilla-rpc/actors`
 */
export function unnameableTypes(folder: string, entries: readonly string[]): string[] {
  const compile = compilerIn(folder);
  const all = compile(entries.map((entry) => `import '${entry}';`));
  const checker = all.program.getTypeChecker();
  const seen = new Set<ts.Type>();
  return entries.flatMap((entry, index) => {
    const { moduleSpecifier } = all.file.statements[index] as ts.ImportDeclaration;
    const results = resultsOf(checker, checker.getSymbolAtLocation(moduleSpecifier)!, seen);
    const lines = results.map((result, line) => `export const result${line} = ${result};`);
    const { program, file } = compile([...lines, `import * as entry from '${entry}';`, ...HELPERS]);
    const errors = [...program.getSemanticDiagnostics(file), ...program.getDeclarationDiagnostics(file)];
    return errors.map(({ code, start = 0, messageText }) => {
      const result = results[file.getLineAndCharacterOfPosition(start).line];
      return `${entry}: ${result}: TS${code} ${ts.flattenDiagnosticMessageText(messageText, ' ')}`;
    });
  });
}

/** Returns a function that compiles one module. Its programs share the parsed declarations. */
function compilerIn(folder: string): (lines: readonly string[]) => { program: ts.Program; file: ts.SourceFile } {
  const path = join(folder, 'results.mts').replaceAll('\\', '/');
  const host = ts.createCompilerHost(OPTIONS);
  const { getSourceFile } = host;
  const parsed = new Map<string, ts.SourceFile | undefined>();
  let text = '';
  let program: ts.Program | undefined;
  host.getCurrentDirectory = () => folder;
  host.getSourceFile = (name, options) => {
    if (name === path) return ts.createSourceFile(name, text, options);
    if (!parsed.has(name)) parsed.set(name, getSourceFile(name, options));
    return parsed.get(name);
  };
  return (lines) => {
    text = lines.join('\n');
    program = ts.createProgram([path], OPTIONS, host, program);
    return { program, file: program.getSourceFile(path)! };
  };
}

interface Value {
  readonly expression: string;
  readonly type: ts.Type;
}

/** One expression for each new type that the exports of a module lead to. */
function resultsOf(checker: ts.TypeChecker, module: ts.Symbol, seen: Set<ts.Type>): string[] {
  const values = checker.getExportsOfModule(module).flatMap((symbol) => exportedValues(checker, symbol));
  const results: string[] = [];
  for (const { expression, type } of values) {
    if (seen.has(type)) continue;
    seen.add(type);
    // Programs call a method, and do not export it.
    if (!((type.symbol?.flags ?? 0) & ts.SymbolFlags.Method)) results.push(expression);
    values.push(...partsOf(checker, { expression: `${expression}!`, type: type.getNonNullableType() }));
  }
  return results;
}

/** Exported types count too, because handlers and callbacks receive values that no function returns. */
function exportedValues(checker: ts.TypeChecker, exported: ts.Symbol): Value[] {
  const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  const name = `entry.${exported.name}`;
  const values: Value[] = [];
  if (symbol.flags & ts.SymbolFlags.Value) {
    values.push({ expression: `(any as typeof ${name})`, type: checker.getTypeOfSymbol(symbol) });
  }
  if (symbol.flags & ts.SymbolFlags.Type) {
    const { typeParameters } = symbol.declarations![0] as ts.InterfaceDeclaration;
    const type = typeParameters === undefined ? name : `${name}<${typeParameters.map(() => 'any')}>`;
    values.push({ expression: `(any as ${type})`, type: checker.getDeclaredTypeOfSymbol(symbol) });
  }
  return values;
}

/** What a program gets when it awaits, iterates over or calls a value, or reads its properties. */
function partsOf(checker: ts.TypeChecker, { expression, type }: Value): Value[] {
  if (CONTAINER.test(type.symbol?.name ?? '')) {
    const [first, second] = checker.getTypeArguments(type as ts.TypeReference);
    if (type.symbol.name.endsWith('Map')) return [{ expression: `${expression}.get(any)`, type: second! }];
    return [{ expression: `contentOf(${expression})`, type: first! }];
  }
  const argumentFor = (parameter: ts.Symbol): string =>
    checker.getTypeOfSymbol(parameter).flags & ts.TypeFlags.Never ? 'any as never' : 'any';
  const calls = type.getCallSignatures().map((signature) => ({
    expression: `${expression}(${signature.parameters.map(argumentFor)})`,
    type: signature.getReturnType(),
  }));
  const properties = type
    .getProperties()
    .filter(isPublic)
    .map((property) => ({ expression: `${expression}['${property.name}']`, type: checker.getTypeOfSymbol(property) }));
  return [...calls, ...properties];
}

function isPublic({ name, declarations: [declaration] = [] }: ts.Symbol): boolean {
  if (declaration === undefined || /^(?:#|__@)/.test(name)) return false;
  if (!declaration.getSourceFile().fileName.includes('/flotilla-rpc/lib/')) return false;
  return !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier);
}

const CONTAINER = /^(?:Promise|(?:Readonly)?(?:Array|Set|Map)|(?:Async)?(?:Iterable|IterableIterator|Generator))$/;
const HELPERS = [
  'declare const any: any;',
  'declare function contentOf<T>(container: Promise<T> | Iterable<T> | AsyncIterable<T>): T;',
];
const OPTIONS: ts.CompilerOptions = {
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ES2023,
  lib: ['lib.es2023.d.ts'],
  types: ['node'],
  strict: true,
  declaration: true,
};
