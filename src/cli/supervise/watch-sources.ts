import { existsSync, type FSWatcher, readdirSync, watch } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../base/index.js';
import { printError } from '../output/print.js';

/**
 * Calls `onChange` after JavaScript or TypeScript files have changed in the package that contains `file`, until the result
 * is called. It watches folders, because editors save by replacing a file, and one by one, to leave out `node_modules`.
 */
export function watchSources(file: string, onChange: () => void): () => void {
  const own = dirname(resolve(file));
  let watchers: FSWatcher[] = [];
  let folders = new Set<string>();
  let sources: string[] = [];
  let timer: NodeJS.Timeout | undefined;
  const onEvent = (folder: string, event: string, name: string): void => {
    if (isIgnored(name)) return;
    if (!SOURCE.test(name)) {
      const path = join(folder, name);
      if (event !== 'rename' || !(folders.has(path) || existsSync(`${path}/`))) return;
      const before = sources.join();
      scan();
      if (sources.join() === before) return;
    }
    clearTimeout(timer);
    timer = setTimeout(onSettled, SETTLE_MS);
  };
  const onSettled = (): void => {
    scan();
    onChange();
  };
  const scan = (): void => {
    const before = watchers;
    sources = [];
    folders = new Set([own, packageOf(own) ?? own]);
    watchers = [];
    for (const folder of folders) {
      try {
        if (watchers.length === FOLDERS_MAX) throw new Error(`the limit is ${FOLDERS_MAX} folders`);
        watchers.push(watch(folder, (event, name) => onEvent(folder, event, name ?? '')).on('error', () => undefined));
        sources.push(
          ...readdirSync(folder)
            .filter((name) => SOURCE.test(name) && !isIgnored(name))
            .map((name) => join(folder, name)),
        );
        for (const inner of subfolders(folder)) folders.add(inner);
      } catch (error) {
        if (['ENOENT', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) continue;
        printError(`flotilla: ${folder} and further folders are not watched: ${messageOf(error)}`);
        break;
      }
    }
    for (const watcher of before) watcher.close();
  };
  scan();
  return () => {
    clearTimeout(timer);
    for (const watcher of watchers) watcher.close();
  };
}

function subfolders(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && !isIgnored(entry.name))
    .map(({ name }) => join(folder, name));
}

function packageOf(folder: string): string | undefined {
  if (existsSync(join(folder, 'package.json'))) return folder;
  return dirname(folder) === folder ? undefined : packageOf(dirname(folder));
}

function isIgnored(name: string): boolean {
  return name.startsWith('.') || name === 'node_modules';
}

/** Without JSON, which services often write themselves. */
const SOURCE = /\.(?:[cm]?[jt]s|[jt]sx)$/;
/** One save causes several events. */
const SETTLE_MS = 100;
const FOLDERS_MAX = 5_000;
