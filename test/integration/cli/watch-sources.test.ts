import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SourceWatcher } from '../../../src/cli/supervise/watch-sources.js';
import { temporaryDirectory } from '../../support/certs.js';

describe('the watcher of source files', () => {
  let dir: string;
  let watcher: SourceWatcher;
  const at = (name: string): string => join(dir, name);

  function write(name: string, text: string): void {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), text);
  }

  function move(from: string, to: string): void {
    renameSync(at(from), at(to));
  }

  afterEach(() => watcher.close());

  const changes: Record<string, () => void> = {
    'an editor replaces a file': () => move('.next/app.js', 'dist/app.js'),
    'a build replaces a folder by one with the same file names': () => {
      move('dist', '.previous');
      move('.next', 'dist');
    },
    'a file appears in a new folder': () => write('src/new/app.ts', ''),
    'a file is deleted': () => rmSync(at('dist/app.js')),
  };
  for (const [name, change] of Object.entries(changes)) {
    it(`reloads when ${name}, in a package whose own name begins with a dot`, async () => {
      dir = join(temporaryDirectory(), '.package');
      write('package.json', '{}');
      write('dist/app.js', '1');
      write('.next/app.js', '2');
      const reloaded = Promise.withResolvers<void>();
      watcher = new SourceWatcher([at('dist/app.js')]);
      await watcher.start({ isLoading: false, reload: reloaded.resolve });
      change();
      await reloaded.promise;
    });
  }
});
