import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

/**
 * Returns the classes and interfaces that a package's declarations contain, each with the text of its members, without comments.
 *
 * @param lib the package's folder of declarations
 */
export function declaredMembers(lib: string): Map<string, string[]> {
  const files = readdirSync(lib).filter((name) => name.endsWith('.d.cts'));
  const parse = (name: string): ts.SourceFile =>
    ts.createSourceFile(name, readFileSync(join(lib, name), 'utf8'), ts.ScriptTarget.Latest, true);
  const declared = new Map<string, string[]>();
  for (const statement of files.flatMap((name) => [...parse(name).statements])) {
    if (!ts.isClassDeclaration(statement) && !ts.isInterfaceDeclaration(statement)) continue;
    // The bundler appends `$1` to a name that exists twice.
    const name = statement.name!.text.replace(/\$\d+$/, '');
    const members = [...statement.members].map((member) => member.getText());
    declared.set(name, [...(declared.get(name) ?? []), ...members]);
  }
  return declared;
}
