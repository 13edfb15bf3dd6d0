/** Finds or builds the programs that benchmarks run. For a peer, the Error that is thrown is the reason for skipping it. */
import { execFile, spawnSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';

const ROOT = fileURLToPath(new URL(import.meta.url.endsWith('.ts') ? '../..' : '../../..', import.meta.url));
const CACHE = resolve(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'flotilla', 'bench');

/** Builds the Go program in a folder of the repository, unless it is up to date. Resolves to its path. */
export async function goProgram(folder: string): Promise<string> {
  const program = join(CACHE, folder.replaceAll('/', '-'));
  await build(folder, 'go', ['build', '-buildvcs=false', '-o', program, '.']);
  return program;
}

/** Builds the Rust program `name` in a folder of the repository, unless it is up to date. Resolves to its path. */
export async function rustProgram(folder: string, name: string): Promise<string> {
  const target = join(CACHE, name);
  await build(folder, 'cargo', ['build', '--release', '--locked', '--quiet', '--target-dir', target]);
  return join(target, 'release', name);
}

export const natsServer = (): string => toolProgram('nats', process.env.NATS_SERVER ?? 'nats-server', '--version');
export const redisServer = (): string => toolProgram('redis', process.env.REDIS_SERVER ?? 'redis-server', '--version');
export const etcdctl = (): string => toolProgram('etcd', process.env.ETCDCTL ?? 'etcdctl', 'version');

/** Returns a program that `.ci/tool` installs under the name `tool`, after checking that it runs. */
function toolProgram(tool: string, program: string, versionArgument: string): string {
  if (spawnSync(program, [versionArgument]).status === 0) return program;
  throw new Error(`${program} does not run; to install it: export $(.ci/tool ${tool})`);
}

/** Builds Flotilla's package in `lib`, unless it is newer than `dist`. Resolves to the URL of an entry point. */
export async function packageEntry(name: string): Promise<string> {
  const [entry, compiled] = [join(ROOT, 'lib', `${name}.js`), join(ROOT, 'dist', 'src')];
  const changedMs = (file: string): number => statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const builtMs = changedMs(entry);
  const sources = readdirSync(compiled, { recursive: true, encoding: 'utf8' }).filter((file) =>
    /\.(js|node)$/.test(file),
  );
  if (sources.some((file) => changedMs(join(compiled, file)) > builtMs)) {
    await build('.', process.execPath, ['scripts/package/build.mjs']);
  }
  return pathToFileURL(entry).href;
}

async function build(folder: string, compiler: string, args: readonly string[]): Promise<void> {
  try {
    await promisify(execFile)(compiler, args, { cwd: join(ROOT, folder) });
  } catch (error) {
    throw (error as NodeJS.ErrnoException).code === 'ENOENT' ? new Error(`${compiler} is not on PATH`) : error;
  }
}
