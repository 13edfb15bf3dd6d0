import { createHash } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { CommandFailure } from '../failure.js';
import { copyFolder } from './copy-folder.js';
import type { Crate } from './notices.js';

/**
 * Copies the quiche that Cargo has downloaded into `workFolder`, applies that folder's `quiche-patch.json`, and makes
 * later Cargo commands there use the copy.
 *
 * @throws CommandFailure `BUILD_FAILED` if the patch does not apply
 */
export async function patchQuiche(crates: readonly Crate[], workFolder: string): Promise<void> {
  const quiche = crates.find(({ name }) => name === 'quiche');
  if (quiche === undefined) {
    throw new CommandFailure(
      "quiche is not from a registry; remove its override from Cargo's settings",
      'BUILD_FAILED',
    );
  }
  const patch = await readFile(join(workFolder, 'quiche-patch.json'), 'utf8');
  // Cargo identifies a local crate by its relative path, and a concurrent build may have another patch.
  const name = `quiche-${quiche.version}-${createHash('sha256').update(patch).digest('hex').slice(0, 16)}`;
  const copy = join(workFolder, name);
  await copyFolder(dirname(quiche.manifest_path), copy);
  for (const { file, find, replace } of JSON.parse(patch) as Edit[]) {
    const text = await readFile(join(copy, file), 'utf8');
    if (text.split(find).length !== 2) {
      const problem = `quiche-patch.json does not apply to quiche ${quiche.version}`;
      throw new CommandFailure(`${problem}: ${file} must contain \`${find}\` exactly once`, 'BUILD_FAILED');
    }
    await writeFile(join(copy, file), text.replace(find, replace));
  }
  // Unlike `[patch]`, a path override leaves the lockfile valid.
  await mkdir(join(workFolder, '.cargo'));
  await writeFile(join(workFolder, '.cargo/config.toml'), `paths = ["${name}"]\n`);
}

interface Edit {
  readonly file: string;
  readonly find: string;
  /** `$&` stands for the text that was found. */
  readonly replace: string;
}
