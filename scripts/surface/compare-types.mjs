// Compares two declaration files by structure, starting from their exports. Names and locations of types that are not exported
// therefore play no part.
import ts from 'typescript';
import { LIBRARY_INTERFACES } from './exceptions.mjs';
import {
  constructorsOf,
  exportsOf,
  isForeign,
  isInternal,
  isObject,
  isRequired,
  membersOf,
  mostSimilar,
  promisedMembers,
  propertiesOf,
} from './read-types.mjs';

export const COMPILER_OPTIONS = {
  strict: true,
  target: 'esnext',
  module: 'nodenext',
  lib: ['esnext'],
  types: ['node'],
  skipLibCheck: true,
};

/**
 * Returns what a program written against the declarations `before` would miss in `after`, one line for each finding.
 * A type counts as supplied by users when they pass it to the library or return it from a callback.
 */
export function compareTypes(program, before, after) {
  const checker = program.getTypeChecker();
  const walk = { program, checker, findings: new Set(), exported: new Set(), seen: new Set(), queue: [] };
  const [old, now] = [before, after].map((file) => checker.getSymbolAtLocation(program.getSourceFile(file)));
  compareExports(walk, old, now, '');
  // The queue grows during the loop. Breadth first, a finding is named by its shortest path.
  for (const pair of walk.queue) compareUnions(walk, pair);
  return [...walk.findings];
}

/** Reads declaration files into one program. Throws if a name is unknown, because its type would match anything. */
export function readDeclarations(files) {
  const program = ts.createProgram(
    files,
    ts.convertCompilerOptionsFromJson({ ...COMPILER_OPTIONS, skipLibCheck: false }, '.').options,
  );
  for (const file of files) {
    const diagnostics = program.getSemanticDiagnostics(program.getSourceFile(file));
    const unknown = diagnostics.find(({ code }) => UNKNOWN_NAME.includes(code));
    if (unknown !== undefined) throw new Error(`${file}: ${ts.flattenDiagnosticMessageText(unknown.messageText, ' ')}`);
  }
  return program;
}

function report(walk, kind, path, problem = 'is gone') {
  if (!isInternal(path)) walk.findings.add(`${kind} ${path} ${problem}`);
}

function compareExports(walk, oldModule, newModule, prefix) {
  const { checker } = walk;
  const exported = exportsOf(checker, newModule);
  for (const [name, old] of exportsOf(checker, oldModule)) {
    const [now, path] = [exported.get(name), prefix + name];
    walk.exported.add(old);
    const isLost = (meaning) => old.flags & meaning && !(now.flags & meaning);
    if (now === undefined || isLost(ts.SymbolFlags.Value) || isLost(ts.SymbolFlags.Type)) {
      report(walk, 'export', path);
    } else if (old.flags & ts.SymbolFlags.Module) {
      compareExports(walk, old, now, `${path}.`);
    } else {
      if (old.flags & ts.SymbolFlags.Type) {
        visit(walk, checker.getDeclaredTypeOfSymbol(old), checker.getDeclaredTypeOfSymbol(now), path, false);
      }
      if (old.flags & ts.SymbolFlags.Value) {
        visit(walk, checker.getTypeOfSymbol(old), checker.getTypeOfSymbol(now), path, false);
      }
    }
  }
}

function visit(walk, old, now, path, isSupplied) {
  if (old === now || isInternal(path)) return;
  const key = `${old.id} ${now.id} ${isSupplied}`;
  if (walk.seen.has(key)) return;
  walk.seen.add(key);
  walk.queue.push({ old, now, path, isSupplied });
}

/** Finds a counterpart for each member of a union. Any other type is a union with one member. */
function compareUnions(walk, { old, now, path, isSupplied }) {
  const { checker } = walk;
  const candidates = membersOf(checker, now);
  if (candidates.some((type) => type.flags & OPAQUE)) return;
  for (const member of membersOf(checker, old)) {
    if (member.flags & (OPAQUE | ABSENT)) continue;
    const counterpart = isObject(member)
      ? mostSimilar(checker, member, candidates.filter(isObject))
      : candidates.find((type) => checker.isTypeAssignableTo(member, type));
    if (counterpart === undefined) walk.findings.add(`type ${checker.typeToString(member)} of ${path} is gone`);
    else if (isObject(member)) compareObjects(walk, member, counterpart, path, isSupplied);
  }
}

function compareObjects(walk, old, now, path, supplied) {
  const { checker } = walk;
  if (old === now) return;
  if (isForeign(walk, old)) {
    compareForeign(walk, old, now, path, supplied);
    return;
  }
  // Users get instances of classes from the library, even those that they pass back to it.
  const isSupplied =
    supplied && !(old.symbol?.flags & ts.SymbolFlags.Class) && !LIBRARY_INTERFACES.includes(old.symbol?.name);
  const [before, after] = [propertiesOf(checker, old), propertiesOf(checker, now)];
  const promised = promisedMembers(walk, old);
  for (const [name, property] of before) {
    if (promised?.has(name) === false) continue;
    if (!after.has(name)) report(walk, 'member', `${path}.${name}`);
    else {
      const [was, is] = [property, after.get(name)].map((symbol) => checker.getTypeOfSymbol(symbol));
      visit(walk, was, is, `${path}.${name}`, isSupplied);
    }
  }
  for (const [name, property] of isSupplied ? after : []) {
    if (isRequired(property) && !isRequired(before.get(name)))
      report(walk, 'member', `${path}.${name}`, 'has become required');
  }
  const [values, newValues] = [old, now].map((type) => type.getStringIndexType());
  if (values !== undefined && newValues !== undefined) visit(walk, values, newValues, `${path}[]`, isSupplied);
  compareSignatures(walk, old.getCallSignatures(), now.getCallSignatures(), path, isSupplied);
  compareSignatures(walk, constructorsOf(old), constructorsOf(now), `new ${path}`, isSupplied);
}

/** Follows only the type arguments, because generic methods such as `map` lead to new types without end. */
function compareForeign(walk, old, now, path, isSupplied) {
  const { checker } = walk;
  const [before, after] = [old, now].map((type) => (type.target === undefined ? [] : checker.getTypeArguments(type)));
  for (const [at, type] of before.slice(0, after.length).entries()) visit(walk, type, after[at], path, isSupplied);
  const [was, is] = [propertiesOf(checker, old), propertiesOf(checker, now)];
  const [wide, narrow] = isSupplied ? [is, was] : [was, is];
  if ([...wide.keys()].some((name) => !narrow.has(name))) {
    walk.findings.add(`type ${checker.typeToString(old)} of ${path} is gone`);
  }
}

/** Overloads are compared in their order, so a new one belongs at the end. */
function compareSignatures(walk, before, after, path, isSupplied) {
  const { checker } = walk;
  for (const [overload, old] of before.entries()) {
    const now = after[overload];
    if (now === undefined) {
      walk.findings.add(`signature ${path}${checker.signatureToString(old)} is gone`);
      continue;
    }
    for (const [at, parameter] of old.parameters.entries()) {
      const name = `${path}(${parameter.name})`;
      if (at >= now.parameters.length) report(walk, 'parameter', name);
      else visit(walk, old.getTypeParameterAtPosition(at), now.getTypeParameterAtPosition(at), name, !isSupplied);
    }
    for (const parameter of isSupplied ? [] : now.parameters.slice(old.minArgumentCount, now.minArgumentCount)) {
      report(walk, 'parameter', `${path}(${parameter.name})`, 'has become required');
    }
    visit(walk, old.getReturnType(), now.getReturnType(), `${path}()`, isSupplied);
  }
}

/** Types that say nothing about members until their arguments are known. */
const OPAQUE = ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.InstantiableNonPrimitive | ts.TypeFlags.Index;
const ABSENT = ts.TypeFlags.Undefined | ts.TypeFlags.Void | ts.TypeFlags.Never;
/** The codes of TypeScript for a name, module or imported member that cannot be found. */
const UNKNOWN_NAME = [2304, 2305, 2307, 2552, 2694];
