// Finds what a program's own implementation or mock of a public type would lack. A program can write a value of any object
// type that the exports reach, also of one that only the library returns, unless that type is a class.
import ts from 'typescript';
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

/** Returns one line for each member that the declarations `after` require and those `before` do not. */
export function compareMocks(program, before, after) {
  const checker = program.getTypeChecker();
  const walk = {
    program,
    checker,
    findings: new Map(),
    exported: new Set(),
    tables: new Set(),
    seen: new Set(),
    queue: [],
  };
  const [old, now] = [before, after].map((file) => checker.getSymbolAtLocation(program.getSourceFile(file)));
  visitExports(walk, old, now, '');
  // The queue grows during the loop. Breadth first, a finding is named by its shortest path.
  for (const pair of walk.queue) compareUnions(walk, pair);
  return [...walk.findings.values()];
}

function visitExports(walk, oldModule, newModule, prefix) {
  const { checker } = walk;
  const exported = exportsOf(checker, newModule);
  for (const [name, old] of exportsOf(checker, oldModule)) {
    const [now, path] = [exported.get(name), prefix + name];
    walk.exported.add(old);
    if (now === undefined) continue;
    if (old.flags & ts.SymbolFlags.Module) {
      visitExports(walk, old, now, `${path}.`);
      continue;
    }
    if (old.flags & ts.SymbolFlags.Type) {
      visit(walk, checker.getDeclaredTypeOfSymbol(old), checker.getDeclaredTypeOfSymbol(now), path, true);
    }
    if (old.flags & ts.SymbolFlags.Value) {
      const type = checker.getTypeOfSymbol(old);
      // A constant such as `REASONS` gains a key whenever a union gains a member.
      if (type.objectFlags & ts.ObjectFlags.Mapped) walk.tables.add(path);
      visit(walk, type, checker.getTypeOfSymbol(now), path, false);
    }
  }
}

/** @param isInMock whether a mock provides the value at this path, so that the type cannot become a subtype */
function visit(walk, old, now, path, isInMock) {
  if (old === undefined || now === undefined || old === now || isInternal(path)) return;
  const key = `${old.id} ${now.id} ${isInMock}`;
  if (walk.seen.has(key)) return;
  walk.seen.add(key);
  walk.queue.push({ old, now, path, isInMock });
}

/** Reports a declaration once, however many types inherit or instantiate it. */
function report({ findings }, declaration, kind, path) {
  if (isInternal(path) || findings.has(declaration ?? path)) return;
  findings.set(declaration ?? path, `${kind} ${path} is missing from existing mocks: ${ADVICE[kind]}`);
}

function compareUnions(walk, { old, now, path, isInMock }) {
  const { checker } = walk;
  const [templates, newTemplates] = [old, now].map((type) => templatesOf(checker, type));
  for (const [at, template] of templates.entries()) visit(walk, template, newTemplates[at], path, isInMock);
  const candidates = membersOf(checker, now).filter(isObject);
  for (const member of membersOf(checker, old).filter(isObject)) {
    const similar = mostSimilar(checker, member, candidates);
    if (similar === undefined) continue;
    const supertype = isInMock ? undefined : lineageOf(checker, similar).find((type) => isSameName(type, member));
    compareObjects(walk, member, supertype ?? similar, path, isInMock);
  }
}

/** The branches of a conditional type and the values of a generic mapped type, which have no members until instantiated. */
function templatesOf(checker, type) {
  if (type.isUnionOrIntersection()) return type.types.flatMap((part) => templatesOf(checker, part));
  if (type.flags & ts.TypeFlags.Conditional) {
    return [type.root.node.trueType, type.root.node.falseType].map((node) => checker.getTypeFromTypeNode(node));
  }
  const isGenericMap = type.objectFlags & ts.ObjectFlags.Mapped && type.getProperties().length === 0;
  return isGenericMap ? [checker.getTypeFromTypeNode(type.declaration.type)] : [];
}

/** A type and everything that it extends or intersects, nearest first. */
function lineageOf(checker, type) {
  const parents = type.isIntersection() ? type.types : ((type.target ?? type).getBaseTypes() ?? []);
  return [type, ...parents.flatMap((parent) => lineageOf(checker, parent))];
}

function isSameName(a, b) {
  // A report numbers the declarations that have the same name.
  const [first, second] = [a, b].map((type) => (type.aliasSymbol ?? type.symbol)?.name.replace(/_\d+$/, ''));
  return first === second && first !== ts.InternalSymbolName.Type;
}

function compareObjects(walk, old, now, path, isInMock) {
  const { checker } = walk;
  const [before, after] = [propertiesOf(checker, old), propertiesOf(checker, now)];
  const isClass = lineageOf(checker, old).some((type) => type.symbol?.flags & ts.SymbolFlags.Class);
  const isMocked = (property) => (isClass ? isAbstract(property) : !isPartOfConstant(property));
  if (isInMock || !(isForeign(walk, old) || walk.tables.has(path))) {
    for (const [name, property] of after) {
      if (isMocked(property) && isRequired(property) && !isRequired(before.get(name))) {
        report(walk, property.declarations?.[0], 'member', `${path}.${name}`);
      }
    }
  }
  if (isForeign(walk, old)) {
    const [was, is] = [old, now].map((type) => (type.target === undefined ? [] : checker.getTypeArguments(type)));
    for (const [at, type] of was.entries()) visit(walk, type, is[at], path, isInMock);
    return;
  }
  const promised = promisedMembers(walk, old);
  for (const [name, property] of before) {
    if (!after.has(name) || promised?.has(name) === false) continue;
    const [was, is] = [property, after.get(name)].map((symbol) => checker.getTypeOfSymbol(symbol));
    visit(walk, was, is, `${path}.${name}`, isMocked(property));
  }
  visit(walk, old.getStringIndexType(), now.getStringIndexType(), `${path}[]`, isInMock);
  visit(walk, old.getNumberIndexType(), now.getNumberIndexType(), `${path}[]`, isInMock);
  const hasMockedCalls = !isClass && (isInMock || Boolean(old.symbol?.flags & ts.SymbolFlags.Interface));
  compareSignatures(walk, old.getCallSignatures(), now.getCallSignatures(), path, hasMockedCalls);
  compareSignatures(walk, constructorsOf(old), constructorsOf(now), `new ${path}`, hasMockedCalls);
}

function compareSignatures(walk, before, after, path, isInMock) {
  for (const [overload, now] of after.entries()) {
    const old = before[overload];
    if (old === undefined) {
      if (isInMock) report(walk, now.declaration, 'signature', `${path}${walk.checker.signatureToString(now)}`);
      continue;
    }
    for (const [at, { name }] of old.parameters.entries()) {
      visit(walk, old.getTypeParameterAtPosition(at), now.getTypeParameterAtPosition(at), `${path}(${name})`, false);
    }
    visit(walk, old.getReturnType(), now.getReturnType(), `${path}()`, isInMock);
  }
}

function isAbstract({ valueDeclaration }) {
  return (
    valueDeclaration !== undefined && Boolean(ts.getCombinedModifierFlags(valueDeclaration) & ts.ModifierFlags.Abstract)
  );
}

/** Whether a member derives from one of the library's tables, such as the schema of the options. */
function isPartOfConstant({ declarations = [] }) {
  return declarations.some(({ parent }) => {
    const owner = ts.findAncestor(parent, (node) => ts.isVariableDeclaration(node) || ts.isFunctionLike(node));
    return owner !== undefined && ts.isVariableDeclaration(owner);
  });
}

const ADVICE = {
  member: 'make it optional, or declare it in a new subtype that a function or class returns',
  signature: 'add an optional member instead, or declare it in a new subtype that a function or class returns',
};
