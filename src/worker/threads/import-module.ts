import { existsSync } from 'node:fs';
import nodeModule, { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { isRecord, messageOf } from '../../base/index.js';

/**
 * Imports a module of the application by its file URL. TypeScript is loaded with the project's tsx if it has one, and
 * otherwise by Node.js. As in TypeScript's own imports, `name.js` also stands for `name.ts`.
 */
export async function importModule(given: string): Promise<Readonly<Record<string, unknown>>> {
  const url = sourceOf(given) ?? given;
  const lacksTsx =
    /\.(?:[cm]?ts|tsx)$/.test(new URL(url).pathname) && existsSync(new URL(url)) && !(await registerTsx(url));
  if (lacksTsx) resolveToSources();
  try {
    const exports = await import(url);
    // Node.js does not find all names that a CommonJS module exports.
    return isRecord(exports.default) && exports.default.__esModule === true ? exports.default : exports;
  } catch (cause) {
    if (!lacksTsx || !needsCompiler(cause)) throw cause;
    const advice = `if Node.js ${process.versions.node} cannot run this TypeScript, run \`npm install --save-dev tsx\``;
    throw new Error(`${messageOf(cause)}; ${advice}, and Flotilla will use it`, { cause });
  }
}

/** The TypeScript file that a missing JavaScript file would be compiled from. */
function sourceOf(url: string): string | undefined {
  const source = url.replace(/\.([cm]?)js$/, '.$1ts');
  return !existsSync(new URL(url)) && existsSync(new URL(source)) ? source : undefined;
}

async function registerTsx(url: string): Promise<boolean> {
  const require = createRequire(url);
  let api: string;
  try {
    api = require.resolve('tsx/esm/api');
  } catch {
    return false;
  }
  require('tsx/cjs/api').register();
  // The CommonJS build of this API does not find its hooks.
  (await import(pathToFileURL(api.replace(/\.cjs$/, '.mjs')).href)).register();
  return true;
}

/** Node's type stripping does not map `./api.js` to `./api.ts`. */
function resolveToSources(): void {
  type Resolve = (specifier: string, context: { readonly parentURL?: string }) => unknown;
  const resolve = (specifier: string, context: Parameters<Resolve>[1], next: Resolve): unknown => {
    const { parentURL } = context;
    const isMapped =
      specifier.startsWith('.') && parentURL?.endsWith('ts') && sourceOf(new URL(specifier, parentURL).href);
    return next(isMapped ? specifier.replace(/js$/, 'ts') : specifier, context);
  };
  (nodeModule as { registerHooks?(hooks: object): void }).registerHooks?.({ resolve });
}

function needsCompiler(error: unknown): boolean {
  const { code = '', name } = Object(error) as NodeJS.ErrnoException;
  return name === 'SyntaxError' || /^ERR_(?:UNKNOWN_FILE_EXTENSION|UNSUPPORTED_|MODULE_NOT_FOUND)/.test(code);
}
