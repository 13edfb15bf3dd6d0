/**
 * A Rollup plugin that removes from declaration files what users cannot call, before their imports are followed.
 *
 * - The private members of a class become one `#private`, which keeps its type nominal.
 * - A constructor that is private or has the tag `@hidden` becomes `private constructor()`. With `@internal`, the compiler would
 *   remove it, and the class would seem to have a public one without parameters.
 */
import ts from 'typescript';

export function publicMembers() {
  return { name: 'public-members', transform: (code, id) => ({ code: withPublicMembers(code, id), map: null }) };
}

function withPublicMembers(code, id) {
  if (!/\bclass\b/.test(code)) return code;
  const { statements } = ts.createSourceFile(id, code, ts.ScriptTarget.Latest, true);
  // From the end, so that the positions of the remaining classes stay valid.
  return statements.filter(ts.isClassDeclaration).reduceRight((text, { members }) => {
    return text.slice(0, members.pos) + bodyOf(members) + text.slice(members.end);
  }, code);
}

/** The full text of a member includes its comment. */
function bodyOf(members) {
  const hidden = members.filter(isHidden);
  const brand = hidden.some(isInstanceMember) ? '\n    #private;' : '';
  const construction = hidden.some(ts.isConstructorDeclaration) ? '\n    private constructor();' : '';
  const shown = members.filter((member) => !hidden.includes(member));
  return brand + construction + shown.map((member) => member.getFullText()).join('');
}

function isHidden(member) {
  if (hasModifier(member, ts.ModifierFlags.Private)) return true;
  if (!ts.isConstructorDeclaration(member)) return member.name !== undefined && ts.isPrivateIdentifier(member.name);
  return ts.getJSDocTags(member).some(({ tagName }) => tagName.text === 'hidden');
}

function isInstanceMember(member) {
  return !ts.isConstructorDeclaration(member) && !hasModifier(member, ts.ModifierFlags.Static);
}

function hasModifier(member, flag) {
  return (ts.getCombinedModifierFlags(member) & flag) !== 0;
}
