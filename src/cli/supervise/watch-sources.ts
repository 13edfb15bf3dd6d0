import { createHash } from 'node:crypto';
import { existsSync, type FSWatcher, readdirSync, readFileSync, watch } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../base/index.js';
import { systemCode } from '../failure.js';
import { printError } from '../output/print.js';
import { nearestPackage, workspacePackages } from './workspace-packages.js';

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
  private readonly roots = new Set<string>();
  private target: Reloadable | undefined;
  private watchers: FSWatcher[] = [];
  private folders = new Set<string>();
  private sources: string[] = [];
  /** The files with an event since the last reload. */
  private readonly written = new Set<string>();
  /** The content of each file after its last event. */
  private readonly digests = new Map<string, string>();
  /** Whether an event has come while nothing was loading, so that loading cannot be its cause. */
  private isEdited = false;
  private timer: NodeJS.Timeout | undefined;

  /** @param entries the modules on the command line */
  constructor(entries: readonly string[]) {
    for (const entry of entries) {
      const folder = dirname(resolve(entry));
      this.roots.add(folder).add(nearestPackage(folder) ?? folder);
    }
  }

  /** Adds the workspace packages of these imported files. None is removed, because a failed load imports only some. */
  follow(files: readonly string[]): void {
    const added = workspacePackages(files).filter((folder) => !this.roots.has(folder));
    for (const folder of added) this.roots.add(folder);
    if (added.length > 0 && this.target !== undefined) this.scan();
  }

  start(target: Reloadable): void {
    this.target = target;
    this.scan();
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
    this.written.add(file);
    this.isEdited ||= this.target?.isLoading === false;
    clearTimeout(this.timer);
    this.timer = setTimeout(() => this.onSettled(), SETTLE_MS);
  }

  /** A module may generate code whenever it is loaded. Reloading for the same content would then never end. */
  private onSettled(): void {
    let hasChanged = this.isEdited;
    for (const file of this.written) {
      const digest = digestOf(file);
      hasChanged ||= digest !== this.digests.get(file);
      this.digests.set(file, digest);
    }
    this.written.clear();
    this.isEdited = false;
    this.scan();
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
        queue.push(...this.watchFolder(folder));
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

function digestOf(file: string): string {
  try {
    return createHash('sha256').update(readFileSync(file)).digest('hex');
  } catch (error) {
    return systemCode(error);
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
