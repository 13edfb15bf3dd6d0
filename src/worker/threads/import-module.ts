import { existsSync } from 'node:fs';
import nodeModule, { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { isRecord, messageOf } from '../../base/index.js';
import { addLocation } from './load-error.js';

/**
 * Imports a module of the application by its file URL. TypeScript is loaded with the project's tsx if it has one, and
 * otherwise by Node.js. As in TypeScript's own imports, `name.js` also stands for `name.ts`.
 *
 * @throws Error; the message of a syntax error names the file and line, if they are known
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
    // The stack of any other error shows its location, and callers see the message if a pool cannot load its module.
    const location = Object(cause).name === 'SyntaxError' ? addLocation(cause) : undefined;
    const advice = lacksTsx ? adviceWithoutTsx(cause, location) : undefined;
    throw advice === undefined ? cause : new Error(`${messageOf(cause)}; ${advice}`, { cause });
  }
}

/** The TypeScript file that a missing JavaScript file would be compiled from. */
function sourceOf(url: string): string | undefined {
  const source = url.replace(/\.([cm]?)js$/, '.$1ts');
  return !existsSync(new URL(url)) && existsSync(new URL(source)) ? source : undefined;
}

async function registerTsx(url: string): Promise<boolean> {
  // With a second set of hooks, each file would be compiled twice.
  if (hasTsx) return true;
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
  hasTsx = true;
  return true;
}

/** Node's type stripping does not map `./api.js` to `./api.ts`. */
function resolveToSources(): void {
  // Bun, which maps them itself, has no hooks.
  nodeModule.registerHooks?.({
    resolve(specifier, context, next) {
      const { parentURL } = context;
      const isMapped =
        specifier.startsWith('.') && parentURL?.endsWith('ts') && sourceOf(new URL(specifier, parentURL).href);
      return next(isMapped ? specifier.replace(/js$/, 'ts') : specifier, context);
    },
  });
}

/** What to do about valid TypeScript that Node.js cannot run. A mistake that tsx would also reject gets no advice. */
function adviceWithoutTsx(error: unknown, location = ''): string | undefined {
  const { code, name, url } = Object(error) as NodeJS.ErrnoException & { readonly url?: string };
  const message = messageOf(error);
  switch (code) {
    case 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX':
    case 'ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING':
    case 'ERR_UNSUPPORTED_DIR_IMPORT':
      return INSTALL_TSX;
    case 'ERR_UNKNOWN_FILE_EXTENSION':
      return /"\.(?:[cm]?ts|[jt]sx)"/.test(message) ? INSTALL_TSX : undefined;
    case 'ERR_MODULE_NOT_FOUND':
      return lacksExtension(url) || PATH_ALIAS.test(message) ? INSTALL_TSX : undefined;
  }
  // An error without a code comes from V8, after Node's TypeScript parser has accepted the file.
  if (name !== 'SyntaxError' || code !== undefined || !/\.[cm]?ts:\d+$/.test(location)) return undefined;
  if (MISSING_EXPORT.test(message)) return 'if it is a type, use `import type` or `export type`';
  return UNCOMPILED_SYNTAX.test(message) && !/\bJSON\b/.test(message) ? INSTALL_TSX : undefined;
}

function lacksExtension(url: string | undefined): boolean {
  if (url === undefined) return false;
  const stem = url.replace(/\.js$/, '');
  return ['.ts', '.tsx', '.js', '.jsx', '.json'].some((extension) => existsSync(new URL(stem + extension)));
}

let hasTsx = false;

const INSTALL_TSX = 'if Node.js cannot run this TypeScript, run `npm install --save-dev tsx`, and Flotilla will use it';
/** The usual prefixes of `paths` in tsconfig.json, which no package has. */
const PATH_ALIAS = /^Cannot find package '(?:@\/|~)/;
const MISSING_EXPORT = /does not provide an export named|^Named export .* not found|^Export .* is not defined/;
/** How V8 rejects decorators, and `import` or `export` in CommonJS. */
const UNCOMPILED_SYNTAX = /^(?:Unexpected |Invalid or unexpected token|Cannot use import statement)/;
