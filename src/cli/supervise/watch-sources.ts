import { existsSync, type FSWatcher, readdirSync, statSync, watch } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../base/index.js';
import { systemCode } from '../failure.js';
import { printError } from '../output/print.js';
import { SourceChanges } from './source-changes.js';
import { isPackage, nearestPackage, workspacePackages } from './workspace-packages.js';

export interface Reloadable {
  /** Whether the application's modules are being loaded. */
  readonly isLoading: boolean;
  reload(): unknown;
}

/**
 * Reloads after JavaScript or TypeScript files have changed in the application's packages. It watches folders, because editors
 * save by replacing a file, and one by one, to leave out `node_modules`.
 */
export class SourceWatcher {
  /** The folders and packages of the modules on the command line. */
  private readonly ownRoots = new Set<string>();
  /** Those, followed by the imported packages. */
  private readonly roots: Set<string>;
  private readonly createdMs = Date.now();
  private target: Reloadable | undefined;
  private watchers: FSWatcher[] = [];
  private folders = new Set<string>();
  private sources: string[] = [];
  private readonly changes = new SourceChanges();
  private timer: NodeJS.Timeout | undefined;

  /** @param entries the modules on the command line */
  constructor(entries: readonly string[]) {
    for (const entry of entries) {
      const folder = dirname(resolve(entry));
      this.ownRoots.add(folder).add(nearestPackage(folder) ?? folder);
    }
    this.roots = new Set(this.ownRoots);
  }

  /** Adds the workspace packages of these imported files. None is removed, because a failed load imports only some. */
  follow(files: readonly string[]): void {
    const added = workspacePackages(files).filter((folder) => !this.roots.has(folder));
    for (const folder of added) this.roots.add(folder);
    if (added.length === 0 || this.target === undefined) return;
    const before = new Set(this.sources);
    this.scan();
    for (const file of this.sources) if (!before.has(file)) this.changes.addExisting(file, false);
  }

  /** Call it after the modules have been loaded once. */
  start(target: Reloadable): void {
    this.target = target;
    this.scan();
    const ownPrefixes = [...this.ownRoots].map((root) => join(root, '/'));
    for (const file of this.sources) {
      // In the service's own package, an early edit must never pass for generated code.
      const isOwn = ownPrefixes.some((prefix) => file.startsWith(prefix));
      this.changes.addExisting(file, !isOwn && modifiedMs(file) > this.createdMs);
    }
  }

  close(): void {
    this.target = undefined;
    clearTimeout(this.timer);
    for (const watcher of this.watchers) watcher.close();
  }

  private onEvent(folder: string, event: string, name: string): void {
    if (isIgnored(name)) return;
    const path = join(folder, name);
    if (SOURCE.test(name)) this.onWritten(path);
    else if (event === 'rename' && (this.folders.has(path) || existsSync(`${path}/`))) {
      const before = new Set(this.sources);
      this.scan();
      const after = new Set(this.sources);
      for (const file of before) if (!after.has(file)) this.onWritten(file);
      // A build may have replaced the folder by one with the same file names.
      for (const file of after) if (!before.has(file) || file.startsWith(join(path, '/'))) this.onWritten(file);
    }
  }

  private onWritten(file: string): void {
    this.changes.onWritten(file, this.target?.isLoading === true);
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.onSettled(), SETTLE_MS);
  }

  private onSettled(): void {
    const hasChanged = this.changes.take(this.target?.isLoading === true);
    if (this.changes.isPending) this.timer = setTimeout(() => this.onSettled(), SETTLE_MS);
    if (hasChanged || !this.changes.isPending) this.scan();
    if (hasChanged) this.target?.reload();
  }

  private scan(): void {
    const before = this.watchers;
    this.watchers = [];
    this.sources = [];
    this.folders = new Set();
    // In order, so that a large dependency cannot use up the limit before the service's own package.
    for (const root of this.roots) if (!this.watchTree(root)) break;
    for (const watcher of before) watcher.close();
  }

  /** Returns false if no more folders can be watched. */
  private watchTree(root: string): boolean {
    const queue = [root];
    for (const folder of queue) {
      if (this.folders.has(folder)) continue;
      this.folders.add(folder);
      try {
        const subfolders = this.watchFolder(folder);
        // One import from the root of a workspace must not add all its packages.
        queue.push(...subfolders.filter((inner) => this.ownRoots.has(root) || !isPackage(inner)));
      } catch (error) {
        if (['ENOENT', 'EACCES'].includes(systemCode(error))) continue;
        printError(`flotilla: ${folder} and further folders are not watched: ${messageOf(error)}`);
        return false;
      }
    }
    return true;
  }

  /** Returns its subfolders. */
  private watchFolder(folder: string): string[] {
    if (this.watchers.length === FOLDERS_MAX) throw new Error(`the limit is ${FOLDERS_MAX} folders`);
    const watcher = watch(folder, (event, name) => this.onEvent(folder, event, name ?? ''));
    this.watchers.push(watcher.on('error', () => undefined));
    const subfolders: string[] = [];
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      if (isIgnored(entry.name)) continue;
      if (entry.isDirectory()) subfolders.push(join(folder, entry.name));
      else if (SOURCE.test(entry.name)) this.sources.push(join(folder, entry.name));
    }
    return subfolders;
  }
}

function modifiedMs(file: string): number {
  try {
    return statSync(file).mtimeMs;
  } catch {
    return 0;
  }
}

function isIgnored(name: string): boolean {
  return name.startsWith('.') || name === 'node_modules';
}

/** Without JSON, which services often write themselves. */
const SOURCE = /\.(?:[cm]?[jt]s|[jt]sx)$/;
/** One save causes several events. */
const SETTLE_MS = 100;
const FOLDERS_MAX = 5_000;
