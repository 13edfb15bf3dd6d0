// The public names that can be read from a build without running a cluster.
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import ts from 'typescript';

/** Returns the names of the build in `root/dist`, as pairs of a group and a name. */
export async function declaredNames(root) {
  const dist = resolve(root, 'dist');
  const load = (path) => import(pathToFileURL(join(dist, 'src', path)));
  const { REASONS } = await load('index.js');
  const { OPTION_DOCS } = await load('entries/config.js');
  const { createProgram } = await load('cli/program.js');
  return [
    ...typeNames(dist),
    ...OPTION_DOCS.flatMap(optionNames),
    ...Object.keys(REASONS).map((reason) => ['error reasons', reason]),
    ...commandNames(await createProgram(() => undefined), 'flotilla'),
    ...variableNames(join(dist, 'src')),
  ];
}

/** The exports of each entry point, and their members. */
function* typeNames(dist) {
  const manifest = JSON.parse(readFileSync(join(dist, 'package.json'), 'utf8'));
  const entries = Object.entries(manifest.exports).map(([subpath, file]) => ({
    specifier: manifest.name + subpath.slice(1),
    file: join(dist, file.replace(/\.js$/, '.d.ts')),
  }));
  const program = ts.createProgram(
    entries.map(({ file }) => file),
    { module: ts.ModuleKind.NodeNext, strict: true, types: ['node'] },
  );
  const checker = program.getTypeChecker();
  for (const { specifier, file } of entries) {
    const exports = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)));
    for (const exported of exports.filter(isCurrent)) {
      yield [`exports of ${specifier}`, exported.name];
      for (const { name } of membersOf(program, exported)) yield [`members of ${exported.name}`, name];
    }
  }
}

/** The instance and static members of a class, and those of an interface or of each type in a union. */
function membersOf(program, exported) {
  const checker = program.getTypeChecker();
  const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  const types = [checker.getDeclaredTypeOfSymbol(symbol)];
  if (symbol.flags & ts.SymbolFlags.Class) types.push(checker.getTypeOfSymbol(symbol));
  const isOwnAndPublic = (declaration) => {
    const file = declaration.getSourceFile();
    if (program.isSourceFileDefaultLibrary(file) || program.isSourceFileFromExternalLibrary(file)) return false;
    return !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier);
  };
  return types
    .flatMap((type) => (type.isUnion() ? type.types : [type]))
    .flatMap((type) => checker.getPropertiesOfType(type))
    .filter((member) => member.declarations?.some(isOwnAndPublic) && isCurrent(member));
}

/** A name that the docs show only as deprecated is not promised. */
function isCurrent({ declarations }) {
  const commented = declarations.map((node) => (ts.isExportSpecifier(node) ? node.parent.parent : node));
  return commented.some((node) => ts.getJSDocDeprecatedTag(node) === undefined);
}

function optionNames({ key, kind, allowed }) {
  const choices = kind === 'choice' ? allowed.split(', ') : [];
  return [['options', key], ...choices.map((choice) => [`values of ${key}`, choice])];
}

function* commandNames(command, path) {
  for (const { long, short, argChoices = [] } of command.options) {
    for (const flag of [long, short].filter(Boolean)) yield [`flags of ${path}`, flag];
    for (const choice of argChoices) yield [`values of ${path} ${long}`, choice];
  }
  for (const inner of command.commands) {
    for (const name of [inner.name(), ...inner.aliases()]) yield [`commands of ${path}`, name];
    yield* commandNames(inner, `${path} ${inner.name()}`);
  }
}

/** The variables that the code reads or sets. A mention in a comment or within a message does not count. */
function variableNames(folder) {
  const files = readdirSync(folder, { recursive: true }).filter((file) => file.endsWith('.js'));
  const code = files.map((file) => readFileSync(join(folder, file), 'utf8')).join('\n');
  const names = code.match(/(?<=env\.)FLOTILLA_\w+|(?<=')FLOTILLA_\w+(?=')|FLOTILLA_\w+(?=:)/g);
  return names.map((name) => ['environment variables', name]);
}
