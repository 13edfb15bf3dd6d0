import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/**
 * Gives `dist` what it needs of the QUIC addon: the crate's source for `flotilla engine build`, the binaries that
 * `npm run build:engine` has built from exactly that source, and the module that tells the loader about both.
 */
export function stampAddon(root) {
  const crate = join(root, 'src/engine');
  const buildFiles = ['Cargo.lock', 'Cargo.toml', 'build.rs'];
  const paths = [...buildFiles, ...filesIn(join(crate, 'src')).map((path) => `src/${path}`)];
  // Git may check out other line endings on Windows, and binaries of all platforms go into one package.
  const sources = paths.map((path) => [path, readFileSync(join(crate, path), 'utf8').replaceAll('\r\n', '\n')]);
  const digest = createHash('sha256').update(JSON.stringify(sources)).digest('hex').slice(0, 16);
  mirror(join(root, 'dist/src/cli/engine/crate'), new Map(sources));

  const built = filesIn(join(crate, 'build', digest)).filter((name) => /\.(?:node|txt)$/.test(name));
  const packagedPlatforms = built.flatMap((name) => /^flotilla-(.+)\.node$/.exec(name)?.[1] ?? []);
  for (const platform of packagedPlatforms) {
    if (!built.includes(`flotilla-${platform}.LICENSES.txt`)) {
      throw new Error(
        `the addon for ${platform} lacks its licence notices: delete src/engine/build and build it again`,
      );
    }
  }
  const binaries = built.map((name) => [`${digest}/${name}`, readFileSync(join(crate, 'build', digest, name))]);
  mirror(join(root, 'dist/src/transport/quic/engine'), new Map(binaries));

  const stamp = `export const ADDON_STAMP = ${JSON.stringify({ digest, packagedPlatforms })};\n`;
  replace(join(root, 'dist/src/transport/quic/addon-stamp.js'), stamp);
}

/** Makes `folder` contain exactly these files. */
function mirror(folder, contents) {
  if (contents.size === 0) rmSync(folder, { recursive: true, force: true });
  for (const path of filesIn(folder)) if (!contents.has(path)) rmSync(join(folder, path));
  for (const [path, content] of contents) replace(join(folder, path), content);
}

/** Programs of the previous build may be running, and overwriting a library crashes those that have loaded it. */
function replace(file, content) {
  if (existsSync(file) && readFileSync(file).equals(Buffer.from(content))) return;
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.tmp`, content);
  renameSync(`${file}.tmp`, file);
}

function filesIn(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true })
    .filter((path) => statSync(join(folder, path)).isFile())
    .map((path) => path.replaceAll('\\', '/'))
    .sort();
}
