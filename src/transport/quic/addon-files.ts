/** Where binaries of the addon are stored: in the user's addon directory, or in the package. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ADDON_STAMP } from './addon-stamp.js';
import { thisPlatform } from './matrixai.js';
import { mayRead, userCacheDirectory, whyUntrusted } from './user-cache.js';

export interface FoundAddons {
  /** The binaries for this platform and this version of the crate, in order of preference. */
  readonly files: readonly string[];
  /** Why a binary that the user probably expects is not among them, in one line each. */
  readonly problems: readonly string[];
}

/** Looks for binaries without loading them. The user's build comes first, because it was made for this machine. */
export function findAddons(): FoundAddons {
  const platform = addonPlatform();
  const found = [findBuilt(platform), findPackaged(platform)];
  return {
    files: found.flatMap(({ file }) => file ?? []),
    problems: found.flatMap(({ problem }) => problem ?? []),
  };
}

/** The path of a binary below an addon directory. Each version of the crate has its own folder. */
export function addonPath(directory: string, platform: string, digest: string = ADDON_STAMP.digest): string {
  return join(directory, digest, `flotilla-${platform}.node`);
}

/** Where `flotilla engine build` stores the addon. @throws Error if it depends on a home directory that is unknown */
export function addonDirectory(): string {
  return resolve(process.env.FLOTILLA_ADDON_DIR || join(userCacheDirectory(), 'addons'));
}

/** Such as `darwin-arm64` or `linux-x64-musl`. */
export function addonPlatform(): string {
  const { platform, arch } = process;
  return `${platform}-${arch}${platform === 'linux' && usesMusl() ? '-musl' : ''}`;
}

interface Search {
  readonly file?: string;
  readonly problem?: string;
}

function findBuilt(platform: string): Search {
  try {
    const directory = addonDirectory();
    const file = addonPath(directory, platform);
    if (!mayRead(file)) return { problem: `the addon cannot be looked up without --allow-fs-read=${directory}` };
    if (statSync(file, { throwIfNoEntry: false }) !== undefined) {
      const why = whyUntrusted(file);
      return why === undefined ? { file } : { problem: `the addon ${file} is not loaded, because ${why}` };
    }
    return findOutdated(directory, platform) ?? {};
  } catch (error) {
    // Service users often have no home directory, or no access to it.
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || !process.env.FLOTILLA_ADDON_DIR) return {};
    return { problem: `FLOTILLA_ADDON_DIR cannot be read (${message})` };
  }
}

/** These folders are as trusted as the code that is running. */
function findPackaged(platform: string): Search {
  const isPackaged = ADDON_STAMP.packagedPlatforms.includes(platform);
  const nextToCode = (): string => join(dirname(fileURLToPath(import.meta.url)), 'engine');
  const nextToBundle = (): string =>
    join(dirname(createRequire(import.meta.url).resolve('flotilla-rpc/package.json')), 'lib/engine');
  let outdated: Search | undefined;
  for (const directory of isPackaged ? [nextToCode, nextToBundle] : [nextToCode]) {
    try {
      const file = addonPath(directory(), platform);
      if (existsSync(file)) return { file };
      outdated ??= findOutdated(directory(), platform);
    } catch {
      // A bundle may have no file URL, and neither folder next to it.
    }
  }
  if (!isPackaged) return outdated ?? {};
  return { problem: "the package's addon is missing: a bundle needs a copy of flotilla-rpc/lib/engine next to it" };
}

/** @throws the errors of `readdir` */
function findOutdated(directory: string, platform: string): Search | undefined {
  const isOutdated = readdirSync(directory).some((digest) => existsSync(addonPath(directory, platform, digest)));
  return isOutdated ? { problem: `the addon in ${directory} was built for another version of Flotilla` } : undefined;
}

/** A glibc system may also have musl installed, so check which libraries this process has loaded. */
function usesMusl(): boolean {
  try {
    return readFileSync('/proc/self/maps', 'latin1').includes('/ld-musl-');
  } catch {
    return thisPlatform().glibc === undefined; // Slower, but the permission model allows it.
  }
}
