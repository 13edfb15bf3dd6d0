/** Where Flotilla stores compiled code for a user, and whether it is safe to load code from there. */
import { lstatSync, readlinkSync, type Stats } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';

/** Flotilla's folder in the user's cache. @throws Error if the user has no home directory */
export function userCacheDirectory(): string {
  const { XDG_CACHE_HOME, LOCALAPPDATA } = process.env;
  const configured = XDG_CACHE_HOME || (process.platform === 'win32' ? LOCALAPPDATA : undefined);
  const cache = configured !== undefined && isAbsolute(configured) ? configured : join(homedir(), '.cache');
  // A relative path would load code from the working directory.
  if (!isAbsolute(cache)) throw new Error('this user has no home directory; set XDG_CACHE_HOME');
  return join(cache, 'flotilla');
}

/**
 * Says how another user could replace the existing `path`, and so run code in this process; `undefined` if none can.
 * Windows has ACLs instead of modes, and they are not checked.
 */
export function whyUntrusted(path: string): string | undefined {
  const user = process.geteuid?.();
  if (user === undefined) return undefined;
  for (const each of withParents(path)) {
    // The permission model may grant access to a folder but not to its parents.
    if (!mayRead(each)) continue;
    const stats = lstatSync(each);
    if (stats.uid !== user && stats.uid !== 0) return `${each} belongs to another user`;
    if (stats.isSymbolicLink()) {
      const why = whyUntrusted(targetOf(each));
      if (why !== undefined) return why;
    } else if (isWritableByOthers(stats, user)) return `other users can write to ${each} (chmod go-w)`;
  }
  return undefined;
}

/** Whether the permission model of Node.js allows reading `path`. */
export function mayRead(path: string): boolean {
  return (process as Partial<NodeJS.Process>).permission?.has('fs.read', path) ?? true;
}

function isWritableByOthers(stats: Stats, user: number): boolean {
  // In a sticky directory such as /tmp, only the owner of an entry can replace it.
  if (stats.isDirectory() && (stats.mode & 0o1000) !== 0) return false;
  // Many systems give each user a private group with the same number, and a umask that lets the group write.
  const isPrivateGroup = stats.gid === 0 || (stats.gid === user && process.getegid?.() === user);
  return (stats.mode & (isPrivateGroup ? 0o002 : 0o022)) !== 0;
}

/** It keeps `..`, whose meaning depends on the links before it, and drops a final slash, with which `lstat` follows a link. */
function targetOf(link: string): string {
  const target = readlinkSync(link).replace(/(?<=.)\/+$/, '');
  return isAbsolute(target) ? target : `${dirname(link)}/${target}`;
}

function withParents(path: string): string[] {
  const parent = dirname(path);
  return parent === path ? [path] : [path, ...withParents(parent)];
}
