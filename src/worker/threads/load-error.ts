import { fileURLToPath } from 'node:url';
import { runInNewContext } from 'node:vm';
import { isError } from '../../base/index.js';

/**
 * Appends ` (at FILE:LINE)` to the message of an error from loading an application's module, because the command line and
 * pools report only the message. The error keeps its class and fields.
 *
 * @returns `FILE:LINE`, or `undefined` if that is unknown
 */
export function addLocation(error: unknown): string | undefined {
  if (!isError(error)) return undefined;
  const found = syntaxLocation(error) ?? throwLocation(error);
  if (found === undefined) return undefined;
  const location = `${pathOf(found.file)}:${found.line}`;
  // Node.js throws the same error for each import of a module.
  if (!String(error.message).includes(location)) {
    const value = `${error.message} (at ${location})`;
    Reflect.defineProperty(error, 'message', { value, writable: true, configurable: true });
  }
  return location;
}

interface SourceLocation {
  /** A path or a file URL. */
  readonly file: string;
  readonly line: string;
}

/** The stack of a syntax error starts with a line `FILE:LINE`. */
function syntaxLocation(error: Error): SourceLocation | undefined {
  if (error.name !== 'SyntaxError') return undefined;
  const [, file, line] = STACK_HEADER.exec(String(error.stack)) ?? STACK_HEADER.exec(decoratedStack(error)) ?? [];
  return file === undefined || line === undefined ? undefined : { file, line };
}

/**
 * Node.js keeps the location of a syntax error in an ES module in a private field, which it prints only if nothing catches
 * the error. The `displayErrors` option of `node:vm` copies that field into the stack.
 */
function decoratedStack(error: Error): string {
  const original = error.stack;
  try {
    runInNewContext('throw error', { error }, { displayErrors: true });
  } catch {
    // An error without that field has received the location of the script above.
    if (!STACK_HEADER.test(String(error.stack))) Reflect.set(error, 'stack', original);
  }
  return String(error.stack);
}

/** The innermost stack frame in the application's own code. */
function throwLocation(error: Error): SourceLocation | undefined {
  // A linked package is not in `node_modules`. This file is in `lib` there, and in `worker/threads` before bundling.
  const ownFolder = import.meta.url.replace(/(?:worker\/threads\/)?[^/]*$/, '');
  for (const [, file = '', line = ''] of String(error.stack).matchAll(STACK_FRAME)) {
    if (!file.includes('node_modules') && !file.startsWith(ownFolder)) return { file, line };
  }
  return undefined;
}

function pathOf(file: string): string {
  try {
    return fileURLToPath(file);
  } catch {
    return file;
  }
}

const STACK_HEADER = /^((?:file:|\/|\w:\\).*):(\d+)\n/;
const STACK_FRAME = /^ +at (?:.* \()?((?:file:|\/|\w:\\).*):(\d+):\d+\)?$/gm;
