/** Builds of earlier commits, made from the history of this repository. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as flotilla from '../../src/index.js';
import { skip } from '../support/skip.js';

/** The commit of each earlier release, oldest first. */
export const RELEASES: Readonly<Record<string, string>> = {
  '0.1.0': '6f84e689',
  '0.2.0': 'cd42dca0',
  '0.3.0': 'b18a4fde',
  '0.4.0': '4d692bc8',
  '0.5.0': '2f98bca8',
  '0.6.0': '613d12f6',
  '0.7.0': 'a4b08e81',
  '0.8.0': '4fb29b6f',
};

/** The release whose nodes work together with those of this version. */
export const LATEST_RELEASE = Object.keys(RELEASES).at(-1)!;

/** The public API of a build. Earlier builds have only part of it. */
export type Api = typeof flotilla;

export interface Build {
  /** The path of the `flotilla` command. */
  readonly main: string;
  /** The URL of the public API. */
  readonly api: string;
  readonly dir: string;
}

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

/** The build that runs these tests. */
export const CURRENT = buildIn(ROOT);

/** Whether the history has the commit. A shallow clone or an unpacked archive does not. */
export function hasCommit(commit: string): boolean {
  return spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0;
}

/** The build of a release. Skips the test if the history lacks its commit. */
export function releaseBuild(test: Mocha.Context, release: string): Build {
  const commit = RELEASES[release]!;
  if (!hasCommit(commit)) skip(test, `the git history lacks commit ${commit}`);
  return buildOf(commit);
}

/**
 * Builds a commit with the dependencies of its own lockfile. The result is kept in `FLOTILLA_RELEASES_DIR`, by default
 * `~/.cache/flotilla/releases`, so only the first call needs the npm registry.
 */
export function buildOf(commit: string): Build {
  const hash = execFileSync('git', ['rev-parse', `${commit}^{commit}`], { cwd: ROOT, encoding: 'utf8' }).trim();
  const cache = process.env.FLOTILLA_RELEASES_DIR ?? join(homedir(), '.cache', 'flotilla', 'releases');
  const dir = join(cache, hash);
  if (existsSync(dir)) return buildIn(dir);
  mkdirSync(cache, { recursive: true });
  const partial = mkdtempSync(`${dir}.partial-`);
  try {
    execFileSync('git', ['archive', '--output', join(partial, 'source.tar'), hash], { cwd: ROOT });
    execFileSync('tar', ['-xf', 'source.tar'], { cwd: partial });
    execFileSync('npm', ['ci', '--ignore-scripts', '--include=dev', '--no-audit', '--no-fund'], { cwd: partial });
    execFileSync('npm', ['run', '-s', 'build'], { cwd: partial });
    // Another process may have built the same commit meanwhile.
    if (!existsSync(dir)) renameSync(partial, dir);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return buildIn(dir);
}

/** Imports a module of the build in `dir` by its path in `src`, such as `jobs/index.js`. */
export function importFrom<Module>(dir: string, path: string): Promise<Module> {
  return import(pathToFileURL(join(dir, 'dist/src', path)).href);
}

function buildIn(dir: string): Build {
  return { dir, main: join(dir, 'dist/src/cli/main.js'), api: pathToFileURL(join(dir, 'dist/src/index.js')).href };
}
