import { existsSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transform } from 'esbuild';
import { rollup } from 'rollup';
import { ENTRIES } from './entries.mjs';

/**
 * Writes the modules of the npm package to `lib`: the entry points, the command and the handler thread, with their common parts in
 * files that they share. A package of single modules would have more files than most whole applications, and the command
 * would start in twice the time.
 *
 * @param dependencies the packages that stay external
 * @returns the names of the values that each entry point exports
 */
export async function bundle(root, dependencies) {
  const compiled = (path) => join(root, 'dist', `${path}.js`);
  const { browser, ...forNode } = ENTRIES;
  const entries = {
    ...forNode,
    flotilla: 'src/cli/main',
    'handler-thread': 'src/worker/threads/handler-thread',
  };
  const input = Object.fromEntries(Object.entries(entries).map(([name, path]) => [name, compiled(path)]));
  const options = {
    external: (id) => id.startsWith('node:') || dependencies.some((name) => id === name || id.startsWith(`${name}/`)),
    plugins: [ownParts(root), readSourceMaps, compact],
    // Importing a folder's index must not load the modules whose exports are unused.
    treeshake: { moduleSideEffects: (id) => !id.startsWith(join(root, 'dist')) },
    onwarn: (warning) => {
      throw new Error(warning.message);
    },
  };
  const dir = join(root, 'lib');
  // The watchdog thread shares no file with the library, which would fill its small heap.
  const watchdog = await rollup({ ...options, input: compiled('src/system/watchdog-thread') });
  await watchdog.write({ dir, format: 'es', sourcemap: true });
  // The module for browsers is one file without imports, because the shared files import Node.js.
  const page = await rollup({ ...options, input: { browser: compiled(browser) }, external: [] });
  const { output: pageOutput } = await page.write({ dir, format: 'es', sourcemap: true });
  const modules = await rollup({ ...options, input });
  const graph = await importGraph(modules);
  // The code of the other entry points is loaded only when they are imported.
  const core = Object.values(forNode)
    .filter((path) => path === ENTRIES.index || path.startsWith('src/entries/'))
    .map(compiled);
  // A module goes into the first of these chunks that needs it.
  const chunks = Object.entries({
    version: reachable(graph, [compiled('src/node/version')]),
    'client-core': reachable(graph, [compiled(ENTRIES.client)]),
    core: reachable(graph, core),
  });
  const { output } = await modules.write({
    dir,
    format: 'es',
    sourcemap: true,
    hoistTransitiveImports: false,
    chunkFileNames: ({ name }) => (chunks.some(([chunk]) => chunk === name) ? '[name].js' : 'part-[hash].js'),
    onlyExplicitManualChunks: true,
    manualChunks: (id) => (core.includes(id) ? null : chunks.find(([, ids]) => ids.has(id))?.[0]),
  });
  // An entry point that only re-exports needs no source map.
  for (const { fileName, code } of output.filter(({ facadeModuleId }) => core.includes(facadeModuleId))) {
    writeFileSync(join(dir, fileName), code.replace(/^\/\/# sourceMappingURL=.*\n/m, ''));
    rmSync(join(dir, `${fileName}.map`));
  }
  return new Map(
    [...output, ...pageOutput].filter(({ isEntry }) => isEntry).map(({ name, exports }) => [name, exports]),
  );
}

/** The static imports of each module that remain after tree shaking. */
async function importGraph(modules) {
  const { output } = await modules.generate({ format: 'es', preserveModules: true, hoistTransitiveImports: false });
  const ids = new Map(
    output.map(({ fileName, facadeModuleId, moduleIds }) => [fileName, facadeModuleId ?? moduleIds[0]]),
  );
  return new Map(
    output.map(({ fileName, imports }) => [ids.get(fileName), imports.flatMap((file) => ids.get(file) ?? [])]),
  );
}

function reachable(graph, roots) {
  const ids = new Set(roots);
  for (const id of ids) for (const imported of graph.get(id)) ids.add(imported);
  return ids;
}

/**
 * Parsing is most of the cost of importing the package. This removes comments and indentation, and escapes the few characters
 * outside ASCII, any one of which makes V8 store the whole file with two bytes per character. Names stay, for stack traces.
 */
const compact = {
  name: 'compact',
  renderChunk: async (code, _chunk, { preserveModules }) => {
    if (preserveModules) return null;
    const result = await transform(code, { charset: 'ascii', minifyWhitespace: true, lineLimit: 120, sourcemap: true });
    return { code: result.code + restoreNames(code, result.code), map: result.map };
  },
};

/**
 * Of two classes with the same name in a chunk, esbuild numbers the one that Rollup has not renamed, such as `RpcServer2`.
 * Returns the statements that restore their `name`.
 */
function restoreNames(before, after) {
  const shared = new Set([...before.matchAll(/^let \w+\$\d+ = class (\w+)/gm)].map(([, name]) => name));
  return [...after.matchAll(/\bclass\s+((\w+)2)\b/g)]
    .filter(([, , name]) => shared.has(name) && new RegExp(`^class ${name}\\b`, 'm').test(before))
    .map(([, numbered, name]) => `Object.defineProperty(${numbered},"name",{value:"${name}"});\n`)
    .join('');
}

/** The licence files of the code in `lib` that comes from other packages. */
export const LICENSES = {
  koffi: 'koffi/LICENSE.txt',
  'matrixai-quic': '@matrixai/quic/LICENSE',
  msgpackr: 'msgpackr/LICENSE',
  tweetnacl: 'tweetnacl/LICENSE',
};

/**
 * Development dependencies that become parts of the package:
 *
 * - msgpackr, because all users of one copy share its list of extension types. Its optional addon has an install script and
 *   makes nothing faster here.
 * - koffi, because its install script makes `pnpm add` fail, although it has nothing to do where a prebuilt addon exists. Those
 *   addons are the optional dependencies, and must have the version of koffi.
 * - tweetnacl, because it calls `require`, which fails in an application that esbuild has bundled as a module.
 */
function ownParts(root) {
  const file = (path) => realpathSync(join(root, 'node_modules', path));
  const parts = new Map([
    ['koffi', file('koffi/index.js')],
    ['msgpackr', file('msgpackr/index.js')],
    ['tweetnacl', file('tweetnacl/nacl-fast.js')],
  ]);
  return {
    name: 'own-parts',
    resolveId: (id) => parts.get(id) ?? null,
    transform: (code, id) => {
      // In the package, `commit.txt` is next to the code.
      if (id.endsWith('version.js')) return { code: code.replace('../commit.txt', './commit.txt'), map: null };
      if (id !== parts.get('tweetnacl')) return null;
      const before =
        "import * as crypto from 'node:crypto'; const require = () => crypto; const module = { exports: {} };";
      return { code: `${before}${code}\nexport default module.exports;`, map: null };
    },
  };
}

const readSourceMaps = {
  name: 'source-maps',
  load: (id) => {
    const code = readFileSync(id, 'utf8');
    return { code, map: existsSync(`${id}.map`) ? JSON.parse(readFileSync(`${id}.map`, 'utf8')) : null };
  },
};
