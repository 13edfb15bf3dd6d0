/**
 * Adds the type declarations to `lib`: one file for each entry point and one that they share. They exist once, as CommonJS,
 * which both module systems can import. A class with private members that was declared twice would be two incompatible types.
 *
 * It runs in a thread while the code is bundled, and then receives the names of the values that each entry point exports.
 */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { rollup } from 'rollup';
import dts from 'rollup-plugin-dts';
import { ENTRIES } from './entries.mjs';
import { publicMembers } from './public-members.mjs';

/**
 * These types are included, because a project may have to name them. It cannot name a dependency's types under pnpm, nor their
 * CommonJS version from an ES module before TypeScript 5.3. The dependency remains for declarations that projects have emitted.
 */
const SCHEMA_TYPES = '@standard-schema/spec';

await bundleTypes(workerData);

async function bundleTypes(root) {
  const bundle = await rollup({
    input: Object.fromEntries(
      Object.entries(ENTRIES).map(([name, path]) => [name, join(root, 'dist', `${path}.d.ts`)]),
    ),
    external: (id) => id !== SCHEMA_TYPES && /^[@\w]/.test(id) && !/^[A-Za-z]:/.test(id),
    plugins: [publicMembers(), dts({ includeExternal: [SCHEMA_TYPES] })],
    onwarn: (warning) => {
      // Types that the API mentions without exporting them get their names from `exportAll`.
      if (!warning.message.includes('private shared type exports')) console.warn(warning.message);
    },
  });
  const { output } = await bundle.generate({
    format: 'es',
    entryFileNames: '[name].d.ts',
    // Declarations that add to an interface need its name.
    minifyInternalExports: false,
    chunkFileNames: 'types.d.ts',
    manualChunks: (id, { getModuleInfo }) => {
      const { isEntry } = getModuleInfo(id);
      // The types of OpenTelemetry, which is optional, must stay out of the shared file.
      return isEntry || /[\\/]src[\\/](?:testing|tracing)[\\/]/.test(id) ? null : 'types';
    },
  });
  const [values] = await once(parentPort, 'message');
  for (const { name, fileName, code, isEntry } of output) {
    const file = join(root, 'lib', fileName);
    const finish = (text) => (isEntry ? annotate(text, values.get(name)) : text);
    const declarations = isEntry ? code : exportAll(code);
    const commonJs = declarations.replaceAll(/(['"])(\.\/\w+)\.js\1/g, '$1$2.cjs$1');
    writeFileSync(file.replace(/\.ts$/, '.cts'), finish(commonJs));
    writeFileSync(file, finish(reExport(name, declarations)));
  }
}

/**
 * The ES module for a file of declarations. It lists the names, so that a module augmentation merges with what they refer to.
 * It also loads the ES modules of the files that the declarations load, because a compiler names inferred types by those.
 */
function reExport(name, code) {
  const loaded = new Set(code.match(/(?<=^(?:import|export) .*)'\.\/\w+\.js'/gm));
  const imports = [...loaded].map((path) => `import ${path};\n`);
  const names = exportsOf(code).map(exportedName);
  return `${imports.join('')}export { ${names.join(', ')} } from './${name}.cjs';\n`;
}

/**
 * A project with `declaration: true` must name each type that it infers, also one that no entry point exports. So the shared file
 * exports all its declarations, and package.json exports that file to compilers. They choose the loaded module with the fewest path
 * segments, so the file loads the root, and its own path is longer than that of any entry point.
 */
function exportAll(code) {
  const exported = exportsOf(code);
  const localNames = new Set(exported.map((specifier) => specifier.split(' ')[0]));
  const takenNames = new Set(exported.map(exportedName));
  const declarations = code.matchAll(/^(?:declare )?(?:abstract )?(?:class|interface|type|const|function) ([\w$]+)/gm);
  const missing = [...new Set([...declarations].map(([, name]) => name))].filter((name) => !localNames.has(name));
  const specifiers = missing.map((name) => (takenNames.has(name) ? `${name} as Internal${name}` : name));
  return `import './index.js';\n${code}export type { ${specifiers.join(', ')} };\n`;
}

/** Restores what Rollup drops from export statements: `type` before classes that are exported only as types. */
function annotate(code, values) {
  return code.replaceAll(/^(export (?:type )?)\{([^}]*)\}/gm, (_, keywords, list) => {
    const lines = specifiersOf(list).map((each) => {
      const name = exportedName(each);
      const isMarked = keywords.includes('type') || each.startsWith('type ');
      return isMarked || values.includes(name) ? `${each},` : `type ${each},`;
    });
    return `${keywords}{\n  ${lines.join('\n  ')}\n}`;
  });
}

function exportsOf(code) {
  return [...code.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(([, list]) => specifiersOf(list));
}

function specifiersOf(list) {
  return list
    .split(',')
    .map((each) => each.trim())
    .filter((each) => each !== '');
}

function exportedName(specifier) {
  return specifier.split(' ').at(-1);
}
