import type { Stats } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import type { FSWatcher } from 'chokidar';
import { messageOf } from '../../base/index.js';
import { printError } from '../output/print.js';
import { SourceChanges } from './source-changes.js';
import { isPackage, nearestPackage, workspacePackages } from './workspace-packages.js';

export interface Reloadable {
  /** Whether the application's modules are being loaded. */
  readonly isLoading: boolean;
  reload(): unknown;
}

/** Reloads after JavaScript or TypeScript files have changed in the application's packages. */
export class SourceWatcher {
  /** The folders and packages of the modules on the command line. */
  private readonly ownRoots = new Set<string>();
  /** Those, followed by the imported packages. */
  private readonly roots: Set<string>;
  private readonly createdMs = Date.now();
  private target: Reloadable | undefined;
  private readonly watchers = new Map<string, FSWatcher>();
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
    for (const folder of workspacePackages(files)) this.roots.add(folder);
  }

  /** Call it after the modules have been loaded once. */
  async start(target: Reloadable): Promise<void> {
    this.target = target;
    const ownPrefixes = [...this.ownRoots].map((root) => join(root, '/'));
    for (const [file, modifiedMs] of await this.watchNewRoots()) {
      // In the service's own package, an early edit must never pass for generated code.
      const isOwn = ownPrefixes.some((prefix) => file.startsWith(prefix));
      this.changes.addExisting(file, !isOwn && modifiedMs > this.createdMs);
    }
  }

  /** Watches the packages that {@link follow} has added since the start or the last call. */
  async extend(): Promise<void> {
    for (const file of (await this.watchNewRoots()).keys()) this.changes.addExisting(file, false);
  }

  close(): void {
    this.target = undefined;
    clearTimeout(this.timer);
    for (const watcher of this.watchers.values()) void watcher.close();
  }

  /** Returns the source files that it finds, with their modification times. */
  private async watchNewRoots(): Promise<Map<string, number>> {
    const { watch } = await import('chokidar');
    const found = new Map<string, number>();
    for (const root of this.roots) {
      if (this.target === undefined || this.watchers.has(root)) continue;
      const watcher = watch(root, { ignored: this.filterOf(root), ...WATCH_OPTIONS });
      this.watchers.set(root, watcher);
      let isScanned = false;
      watcher.on('error', (error) => printError(`flotilla: ${root} is not fully watched: ${messageOf(error)}`));
      watcher.on('all', (event, file, stats) => {
        if (!SOURCE.test(file)) return;
        if (event === 'add' && !isScanned) found.set(file, stats?.mtimeMs ?? 0);
        else this.onWritten(file);
      });
      await new Promise<void>((resolve) => watcher.once('ready', resolve));
      isScanned = true;
    }
    return found;
  }

  /** Returns a function that says which paths below `root` are ignored. */
  private filterOf(root: string): (path: string, stats?: Stats) => boolean {
    const folders = new Set<string>();
    return (path, stats) => {
      const name = basename(path);
      if (resolve(path) === root) return false;
      if (name.startsWith('.') || name === 'node_modules') return true;
      if (stats === undefined || folders.has(path)) return false;
      if (!stats.isDirectory()) return !SOURCE.test(name);
      // One import from the root of a workspace must not add all its packages.
      if (folders.size === FOLDERS_MAX || (!this.ownRoots.has(root) && isPackage(path))) return true;
      folders.add(path);
      if (folders.size === FOLDERS_MAX) printError(`flotilla: only ${FOLDERS_MAX} folders of ${root} are watched`);
      return false;
    };
  }

  private onWritten(file: string): void {
    this.changes.onWritten(file, this.target?.isLoading === true);
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.onSettled(), SETTLE_MS);
  }

  private onSettled(): void {
    const hasChanged = this.changes.take(this.target?.isLoading === true);
    if (this.changes.isPending) this.timer = setTimeout(() => this.onSettled(), SETTLE_MS);
    if (hasChanged) this.target?.reload();
  }
}

/** Without JSON, which services often write themselves. */
const SOURCE = /\.(?:[cm]?[jt]s|[jt]sx)$/;
/** One save causes several events. */
const SETTLE_MS = 100;
/** A service without a package.json may be in a home directory. */
const FOLDERS_MAX = 5_000;
/** `atomic` would delay events, and {@link SourceChanges} must know whether they came during a load. */
const WATCH_OPTIONS = { atomic: false, alwaysStat: true, followSymlinks: false, ignorePermissionErrors: true };
