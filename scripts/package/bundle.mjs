import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { transform } from 'esbuild';
import { rollup } from 'rollup';
import { bundledCommonJs, COMMON_JS_NAMES } from './bundled-common-js.mjs';
import { ENTRIES } from './entries.mjs';
import { X509 } from './x509.mjs';

/**
 * Writes the modules of the npm package to `lib`: the entry points, the command and the handler runner, with their common parts in
 * files that they share. A package of single modules would have more files than most whole applications, and the command
 * would start in twice the time.
 *
 * @param dependencies the packages that stay external, except for those that are bundled
 * @returns Rollup's descriptions of the files
 */
export async function bundle(root, dependencies) {
  const compiled = (path) => join(root, 'dist', `${path}.js`);
  const { browser, ...forNode } = ENTRIES;
  const entries = {
    ...forNode,
    flotilla: 'src/cli/main',
    'handler-main': 'src/worker/threads/handler-main',
  };
  const input = Object.fromEntries(Object.entries(entries).map(([name, path]) => [name, compiled(path)]));
  const external = [...dependencies, X509].filter((name) => !BUNDLED.has(name) && !COMMON_JS_NAMES.includes(name));
  const options = {
    external: (id) => id.startsWith('node:') || external.some((name) => id === name || id.startsWith(`${name}/`)),
    plugins: [koffiLoader(root), bundledCommonJs, bundledPackages, readSourceMaps, compact],
    // Importing a folder's index must not load the modules whose exports are unused.
    treeshake: { moduleSideEffects: (id) => !id.startsWith(join(root, 'dist')) },
    onwarn: (warning) => {
      throw new Error(warning.message);
    },
  };
  const dir = join(root, 'lib');
  // The watchdog thread shares no file with the library, which would fill its small heap.
  const watchdog = await rollup({ ...options, input: compiled('src/system/watchdog-thread') });
  const { output: watchdogOutput } = await watchdog.write({ dir, format: 'es', sourcemap: true });
  // Nor does the reaper, which is one more process for each worker. Under Plug'n'Play, neither could import a file.
  const reaper = await rollup({ ...options, input: compiled('src/worker/threads/reaper-main') });
  const { output: reaperOutput } = await reaper.write({ dir, format: 'es', sourcemap: true });
  // The module for browsers is one file without imports, because the shared files import Node.js.
  const page = await rollup({ ...options, input: { browser: compiled(browser) }, external: [] });
  const { output: pageOutput } = await page.write({ dir, format: 'es', sourcemap: true });
  const modules = await rollup({ ...options, input });
  const graph = await importGraph(modules);
  // The code of the other entry points is loaded only when they are imported.
  const core = Object.values(forNode)
    .filter((path) => path === ENTRIES.index || path.startsWith('src/entries/'))
    .map(compiled);
  const inCore = reachable(graph, core);
  const nodeCommands = NODE_COMMANDS.map((name) => compiled(`src/cli/commands/${name}`));
  const clientCommands = [...graph.keys()].filter(
    (id) => /src.cli.(run\.js|commands|kv)/.test(id) && !nodeCommands.includes(id),
  );
  const ofCli = (ids) => new Set([...ids].filter((id) => id.startsWith(join(root, 'dist/src/cli'))));
  // A module goes into the first of these chunks that needs it.
  const chunks = Object.entries({
    // What the command needs before it loads the library.
    preamble: reachable(graph, ['src/node/version', 'src/cli/compile-cache'].map(compiled)),
    'client-core': reachable(graph, [compiled(ENTRIES.client)]),
    'admin-core': new Set([...reachable(graph, clientCommands)].filter((id) => inCore.has(id))),
    core: inCore,
    commands: ofCli(reachable(graph, clientCommands)),
    'node-commands': ofCli(reachable(graph, nodeCommands)),
  });
  const { output } = await modules.write({
    dir,
    format: 'es',
    sourcemap: true,
    hoistTransitiveImports: false,
    paths: { tweetnacl: './tweetnacl.cjs', 'msgpackr/index-no-eval': '#msgpackr', [X509]: './x509.cjs' },
    chunkFileNames: ({ name }) => (chunks.some(([chunk]) => chunk === name) ? '[name].js' : 'part-[hash].js'),
    onlyExplicitManualChunks: true,
    manualChunks: (id) => (core.includes(id) ? null : chunks.find(([, ids]) => ids.has(id))?.[0]),
  });
  return [...output, ...pageOutput, ...watchdogOutput, ...reaperOutput].filter(({ type }) => type === 'chunk');
}

/** The commands that need the code of directors or workers. The others start without loading it. */
const NODE_COMMANDS = ['backup', 'director', 'recover', 'up', 'wal', 'worker'];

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
 * Parsing is most of the cost of importing the package. This removes comments and indentation, shortens syntax, and escapes the few
 * characters outside ASCII, any one of which makes V8 store the whole file with two bytes per character. Names stay, for stack traces,
 * except that one of two classes with the same name in a file gets a number. The package's test checks the exported names.
 */
const compact = {
  name: 'compact',
  renderChunk: async (code, _chunk, { preserveModules }) => {
    if (preserveModules) return null;
    const shorter = { minifyWhitespace: true, minifySyntax: true };
    return await transform(code, { charset: 'ascii', ...shorter, lineLimit: 120, sourcemap: true });
  },
};

/**
 * koffi's loader becomes a part of the package, because its install script makes `pnpm add` fail, although it has nothing to do
 * where a prebuilt addon exists. Those addons are the optional dependencies, and must have the version of koffi.
 */
function koffiLoader(root) {
  const file = realpathSync(join(root, 'node_modules/koffi/index.js'));
  return { name: 'koffi-loader', resolveId: (id) => (id === 'koffi' ? file : null) };
}

/** The dependencies that become a part of the package, with their ES modules. */
const BUNDLED = new Map([
  // One large file that is made for tree shaking. It remains a dependency, because the type declarations import it.
  ['valibot', 'valibot'],
  // Its main file is CommonJS, which the module for browsers cannot include.
  ['fastest-levenshtein', 'fastest-levenshtein/esm/mod.js'],
]);

const bundledPackages = {
  name: 'bundled-packages',
  resolveId: (id) => (BUNDLED.has(id) ? fileURLToPath(import.meta.resolve(BUNDLED.get(id))) : null),
};

const readSourceMaps = {
  name: 'source-maps',
  load: (id) => {
    const code = readFileSync(id, 'utf8');
    return { code, map: existsSync(`${id}.map`) ? JSON.parse(readFileSync(`${id}.map`, 'utf8')) : null };
  },
};
