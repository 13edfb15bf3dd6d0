import { existsSync, realpathSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readTextSync } from '../../system/index.js';

/**
 * The folders of the packages that contain `files`, and of their transitive `dependencies`, which a handler may import later.
 * Installed packages are left out: with every package manager, only a linked one has its real path outside `node_modules`.
 */
export function workspacePackages(files: readonly string[]): string[] {
  // Flotilla may be linked too, and a reload replaces only the application.
  const flotilla = packageOf(dirname(fileURLToPath(import.meta.url)));
  const packages = new Set<string>();
  const add = (folder: string | undefined): void => {
    if (folder === undefined) return;
    const real = realFolder(folder);
    const found = real.split(sep).includes('node_modules') ? undefined : packageOf(real);
    if (found !== undefined && found !== flotilla) packages.add(found);
  };
  for (const folder of new Set(files.map((file) => dirname(file)))) add(folder);
  for (const folder of packages) {
    const { dependencies, optionalDependencies, peerDependencies } = manifestOf(folder);
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies, ...peerDependencies })) {
      const candidates = ancestorsOf(folder).map((ancestor) => join(ancestor, 'node_modules', name));
      add(candidates.find((candidate) => existsSync(candidate)));
    }
  }
  return [...packages];
}

/** The nearest folder with a package.json, starting at `folder`. */
export function nearestPackage(folder: string): string | undefined {
  return ancestorsOf(folder).find(hasManifest);
}

export function isPackage(folder: string): boolean {
  return hasManifest(folder) && packageOf(folder) === folder;
}

/** Skips a package.json that only sets the module type of a build, as in `dist/cjs`: the next build deletes that folder. */
function packageOf(folder: string): string | undefined {
  const candidates = ancestorsOf(folder).filter(hasManifest);
  const named = candidates.find((candidate) => manifestOf(candidate).name !== undefined);
  return named === undefined || isWorkspaceRoot(named) ? candidates[0] : named;
}

function isWorkspaceRoot(folder: string): boolean {
  return manifestOf(folder).workspaces !== undefined || existsSync(join(folder, 'pnpm-workspace.yaml'));
}

function hasManifest(folder: string): boolean {
  return existsSync(join(folder, 'package.json'));
}

interface Manifest {
  readonly name?: string;
  readonly workspaces?: unknown;
  readonly dependencies?: object;
  readonly optionalDependencies?: object;
  readonly peerDependencies?: object;
}

function manifestOf(folder: string): Manifest {
  try {
    return Object(JSON.parse(readTextSync(join(folder, 'package.json'))));
  } catch {
    // Node.js reports an invalid file when it loads the package.
    return {};
  }
}

/** Resolves links. For a missing folder, such as `dist` before a build, returns its nearest existing ancestor. */
function realFolder(folder: string): string {
  try {
    return realpathSync(folder);
  } catch {
    return dirname(folder) === folder ? folder : realFolder(dirname(folder));
  }
}

/** Starts with `folder` itself. */
function ancestorsOf(folder: string): string[] {
  const parent = dirname(folder);
  return parent === folder ? [folder] : [folder, ...ancestorsOf(parent)];
}
