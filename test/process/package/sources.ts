import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ROOT } from '../examples/program.js';
import { Project } from './project.js';

/** The sources that users install from. Both contain the working tree, committed or not. */
export interface Sources {
  readonly tarball: string;
  /** The abbreviated hash of the repository's only commit. */
  readonly commit: string;
  readonly gitUrl: string;
  /** The same repository with a host in its URL, which Yarn 4 requires. */
  readonly servedGitUrl: string;
}

export async function makeSources(): Promise<Sources> {
  const clone = new Project();
  const { folder } = clone;
  const listed = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], { cwd: ROOT });
  for (const path of `${listed}`.split('\0')) {
    if (path !== '' && existsSync(join(ROOT, path))) cpSync(join(ROOT, path), join(folder, path));
  }
  await clone.run('git', 'init');
  await clone.run('git', 'add', '--all', '--force');
  const settings = ['user.name=test', 'user.email=test@example.com', 'commit.gpgSign=false'];
  await clone.run('git', ...settings.flatMap((setting) => ['-c', setting]), 'commit', '--message', 'working tree');

  const gitUrl = `git+${pathToFileURL(folder)}`;

  linkDependencies(join(folder, 'node_modules'));
  // With the checkout's output, the compiler and the bundler have nothing to do. An installation from git builds from nothing.
  for (const output of ['dist', 'lib']) {
    if (existsSync(join(ROOT, output))) cpSync(join(ROOT, output), join(folder, output), { recursive: true });
  }
  const tarball = (await clone.run('npm', 'pack', '--silent')).trim();
  // Fails if packing has changed package.json or another file.
  await clone.run('git', 'diff', '--exit-code');

  const server = createServer({ pauseOnConnect: true }, (socket) => {
    const args = [
      'daemon',
      '--inetd',
      '--export-all',
      '--log-destination=none',
      `--base-path=${dirname(folder)}`,
      join(folder, '.git'),
    ];
    spawn('git', args, { stdio: [socket, socket, 'ignore'] }).once('close', () => socket.destroy());
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return {
    tarball: join(folder, tarball),
    commit: (await clone.run('git', 'rev-parse', '--short=7', 'HEAD')).trim(),
    gitUrl,
    servedGitUrl: `git://127.0.0.1:${(server.address() as AddressInfo).port}/${basename(folder)}/.git`,
  };
}

/** Stands in for `npm ci`. msgpackr is copied, because packing changes and includes it. */
function linkDependencies(target: string): void {
  const source = join(ROOT, 'node_modules');
  mkdirSync(target);
  for (const entry of readdirSync(source, { withFileTypes: true })) {
    const [from, to] = [join(source, entry.name), join(target, entry.name)];
    if (entry.name === 'msgpackr') cpSync(from, to, { recursive: true });
    else if (!entry.isFile()) symlinkSync(from, to, 'junction');
  }
}
