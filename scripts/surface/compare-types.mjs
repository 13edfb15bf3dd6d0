// Compares two declaration files by structure, starting from their exports. Names and locations of types that are not exported
// therefore play no part.
import ts from 'typescript';
import { INTERNAL_PATHS, LIBRARY_INTERFACES, UNNAMED_INTERFACES } from './exceptions.mjs';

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

function isInternal(path) {
  return INTERNAL_PATHS.some((pattern) => pattern.test(path));
}

function compareExports(walk, oldModule, newModule, prefix) {
  const { checker } = walk;
  const resolve = (symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
  const exported = new Map(checker.getExportsOfModule(newModule).map((symbol) => [symbol.name, resolve(symbol)]));
  for (const symbol of checker.getExportsOfModule(oldModule)) {
    const [old, now, path] = [resolve(symbol), exported.get(symbol.name), prefix + symbol.name];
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
    const isObject = (type) => type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection);
    const counterpart = isObject(member)
      ? mostSimilar(checker, member, candidates.filter(isObject))
      : candidates.find((type) => checker.isTypeAssignableTo(member, type));
    if (counterpart === undefined) walk.findings.add(`type ${checker.typeToString(member)} of ${path} is gone`);
    else if (isObject(member)) compareObjects(walk, member, counterpart, path, isSupplied);
  }
}

/** A type parameter stands for its constraint, and a branded primitive for the primitive. */
function membersOf(checker, type) {
  const known = type.flags & ts.TypeFlags.TypeParameter ? (checker.getBaseConstraintOfType(type) ?? type) : type;
  return (known.isUnion() ? known.types : [known]).map((member) => {
    return (member.isIntersection() && member.types.find((part) => part.flags & PRIMITIVE)) || member;
  });
}

/** Returns the candidate that shares the most properties with `old`, among those with the same discriminant. */
function mostSimilar(checker, old, candidates) {
  const isCallable = (type) => type.getCallSignatures().length > 0;
  const similarity = (candidate) => {
    const properties = propertiesOf(checker, candidate);
    if (isCallable(old) && !isCallable(candidate)) return -1;
    let score = candidate.symbol?.name === old.symbol?.name ? 0.5 : 0;
    for (const [name, property] of propertiesOf(checker, old)) {
      if (!properties.has(name)) continue;
      const [was, is] = [property, properties.get(name)].map((symbol) => checker.getTypeOfSymbol(symbol));
      if (was.isStringLiteral() && !checker.isTypeAssignableTo(was, is)) return -1;
      score += 1;
    }
    return score;
  };
  const scores = candidates.map(similarity);
  const best = Math.max(0, ...scores);
  return candidates[scores.indexOf(best)];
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
  const isRequired = (property) => property !== undefined && !(property.flags & ts.SymbolFlags.Optional);
  for (const [name, property] of isSupplied ? after : []) {
    if (isRequired(property) && !isRequired(before.get(name)))
      report(walk, 'member', `${path}.${name}`, 'has become required');
  }
  const [values, newValues] = [old, now].map((type) => type.getStringIndexType());
  if (values !== undefined && newValues !== undefined) visit(walk, values, newValues, `${path}[]`, isSupplied);
  compareSignatures(walk, old.getCallSignatures(), now.getCallSignatures(), path, isSupplied);
  compareSignatures(walk, constructorsOf(old), constructorsOf(now), `new ${path}`, isSupplied);
}

/**
 * A class that is not exported but implements an exported interface promises only the members of that interface. Returns their
 * names, or `undefined` for any other type.
 */
function promisedMembers({ checker, exported }, { symbol }) {
  if (!(symbol?.flags & ts.SymbolFlags.Class) || exported.has(symbol)) return undefined;
  const clause = symbol.valueDeclaration.heritageClauses?.find(
    ({ token }) => token === ts.SyntaxKind.ImplementsKeyword,
  );
  const isPromised = (implemented) => exported.has(implemented) || UNNAMED_INTERFACES.includes(implemented?.name);
  const interfaces = (clause?.types ?? []).map((node) => checker.getTypeAtLocation(node));
  const names = interfaces.flatMap((type) => (isPromised(type.symbol) ? [...propertiesOf(checker, type).keys()] : []));
  return names.length === 0 ? undefined : new Set(names);
}

/** Whether the type is a tuple, or a class or interface of JavaScript or of a dependency, such as `Promise<T>`. */
function isForeign({ program, checker }, type) {
  if (checker.isTupleType(type)) return true;
  if (!(type.symbol?.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface))) return false;
  const file = type.symbol.declarations[0].getSourceFile();
  return program.isSourceFileDefaultLibrary(file) || program.isSourceFileFromExternalLibrary(file);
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

function propertiesOf(checker, type) {
  const visible = checker.getPropertiesOfType(type).filter((symbol) => isPublic(symbol.valueDeclaration));
  const named = visible.map((symbol) => [checker.symbolToString(symbol), symbol]);
  return new Map(named.filter(([name]) => name !== 'prototype' && !name.startsWith('#')));
}

function constructorsOf(type) {
  return type.getConstructSignatures().filter((signature) => isPublic(signature.declaration));
}

function isPublic(declaration) {
  return declaration === undefined || !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private);
}

/** Types that say nothing about members until their arguments are known. */
const OPAQUE = ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.InstantiableNonPrimitive | ts.TypeFlags.Index;
const ABSENT = ts.TypeFlags.Undefined | ts.TypeFlags.Void | ts.TypeFlags.Never;
const PRIMITIVE = ts.TypeFlags.StringLike | ts.TypeFlags.NumberLike | ts.TypeFlags.BigIntLike;
/** The codes of TypeScript for a name, module or imported member that cannot be found. */
const UNKNOWN_NAME = [2304, 2305, 2307, 2552, 2694];
