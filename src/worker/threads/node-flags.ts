/** Runners inherit the Node.js flags of their worker, but some flags apply only to the worker's own program. */
import { fileURLToPath } from 'node:url';

/** Keeps loaders and memory limits, and drops the Node.js flags that select a program or take a port. */
export function inheritedFlags(flags: readonly string[]): string[] {
  return withoutFlags(flags, (flag) => WORKER_ONLY.test(flag));
}

/** Drops the same flags from `NODE_OPTIONS`, except those with which a debugger attaches to every process. */
export function inheritedEnvironment(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const words = environment.NODE_OPTIONS?.match(WORD) ?? [];
  const kept = withoutFlags(words, (flag) => WORKER_ONLY.test(flag) && !DEBUGS_CHILDREN.test(flag));
  return kept.length === words.length ? environment : { ...environment, NODE_OPTIONS: kept.join(' ') };
}

/**
 * How to start `file` in a thread. Under `--input-type`, Node.js rejects a file as the entry point, but can import it.
 * Filtering the flags is no option: the `execArgv` of a thread may not contain those of V8 or of the whole process.
 */
export function threadEntry(file: URL): { readonly url: URL; readonly argv: string[] } {
  const flags = [...process.execArgv, process.env.NODE_OPTIONS ?? ''];
  if (!flags.some((flag) => /--input[-_]type/.test(flag))) return { url: file, argv: [] };
  const source = `import ${JSON.stringify(file.href)};`;
  // Modules read `process.argv[1]` to find out whether they are the program.
  return { url: new URL(`data:text/javascript,${encodeURIComponent(source)}`), argv: [fileURLToPath(file)] };
}

/** Also drops the value that follows a dropped flag. */
function withoutFlags(words: readonly string[], drops: (flag: string) => boolean): string[] {
  let isDropped = false;
  return words.filter((word) => {
    const unquoted = word.replaceAll('"', '');
    if (unquoted.startsWith('-')) isDropped = drops(unquoted);
    return !isDropped;
  });
}

const WORKER_ONLY = /^(?:-[epi]+$|--(?:eval|print|interactive|input[-_]type|inspect|watch|test))/;
/** With port 0, each process takes a free port. */
const DEBUGS_CHILDREN = /^--inspect(?:-publish-uid|.*[=:]0$)/;
/** Spaces separate the words of `NODE_OPTIONS`, except between double quotes. */
const WORD = /(?:"(?:[^"\\]|\\.)*"|[^ "])+/g;
