// What the comparisons of declarations need to know about a type.
import ts from 'typescript';
import { INTERNAL_PATHS, UNNAMED_INTERFACES } from './exceptions.mjs';

/** The symbols that a module or namespace exports, by name. */
export function exportsOf(checker, module) {
  const resolve = (symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
  return new Map(checker.getExportsOfModule(module).map((symbol) => [symbol.name, resolve(symbol)]));
}

export function isObject(type) {
  return Boolean(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection));
}

export function isRequired(property) {
  return property !== undefined && !(property.flags & ts.SymbolFlags.Optional);
}

export function isInternal(path) {
  return INTERNAL_PATHS.some((pattern) => pattern.test(path));
}

/** A type parameter stands for its constraint, and a branded primitive for the primitive. */
export function membersOf(checker, type) {
  const known = type.flags & ts.TypeFlags.TypeParameter ? (checker.getBaseConstraintOfType(type) ?? type) : type;
  return (known.isUnion() ? known.types : [known]).map((member) => {
    return (member.isIntersection() && member.types.find((part) => part.flags & PRIMITIVE)) || member;
  });
}

/** Returns the candidate that shares the most properties with `old`, among those with the same discriminant. */
export function mostSimilar(checker, old, candidates) {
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

/**
 * A class that is not exported but implements an exported interface promises only the members of that interface. Returns their
 * names, or `undefined` for any other type.
 */
export function promisedMembers({ checker, exported }, { symbol }) {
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
export function isForeign({ program, checker }, type) {
  if (checker.isTupleType(type)) return true;
  if (!(type.symbol?.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface))) return false;
  const file = type.symbol.declarations[0].getSourceFile();
  return program.isSourceFileDefaultLibrary(file) || program.isSourceFileFromExternalLibrary(file);
}

export function propertiesOf(checker, type) {
  const visible = checker.getPropertiesOfType(type).filter((symbol) => isPublic(symbol.valueDeclaration));
  const named = visible.map((symbol) => [checker.symbolToString(symbol), symbol]);
  return new Map(named.filter(([name]) => name !== 'prototype' && !name.startsWith('#')));
}

export function constructorsOf(type) {
  return type.getConstructSignatures().filter((signature) => isPublic(signature.declaration));
}

function isPublic(declaration) {
  return declaration === undefined || !(ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private);
}

const PRIMITIVE = ts.TypeFlags.StringLike | ts.TypeFlags.NumberLike | ts.TypeFlags.BigIntLike;
