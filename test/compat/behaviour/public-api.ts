import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Import, importsOf } from './module-imports.js';

export interface PublicExport {
  /** The key in `exports` of package.json. */
  readonly subpath: string;
  readonly name: string;
}

/** The exports of a build, recognised by whichever module they are imported from. */
export class PublicApi {
  /** The compiled module of each subpath. */
  readonly entries = new Map<string, string>();
  private readonly byDeclaration = new Map<string, PublicExport>();

  constructor(dir: string) {
    // Before the package was bundled, its own manifest named the compiled modules.
    const folder = existsSync(join(dir, 'dist/package.json')) ? join(dir, 'dist') : dir;
    const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    for (const [subpath, target] of Object.entries<string | { default: string }>(exports)) {
      if (subpath === './package.json') continue;
      const module = join(folder, typeof target === 'string' ? target : target.default);
      this.entries.set(subpath, module);
      for (const { alias: name } of importsOf(module)) {
        const declaration = declarationOf(module, name);
        if (!this.byDeclaration.has(declaration)) this.byDeclaration.set(declaration, { subpath, name });
      }
    }
  }

  find({ module, name }: Import): PublicExport | undefined {
    for (const [subpath, entry] of this.entries) {
      if (entry === module) return { subpath, name };
    }
    return name === '*' ? undefined : this.byDeclaration.get(declarationOf(module, name));
  }
}

function declarationOf(module: string, name: string): string {
  const source = importsOf(module).find(({ alias }) => alias === name);
  return source === undefined ? `${module} ${name}` : declarationOf(source.module, source.name);
}
