import { execFile } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { buildSync } from 'esbuild';
import { tripleOf } from '../../../src/cli/engine/targets.js';
import { addonPath, addonPlatform } from '../../../src/transport/quic/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';
import { FakeToolchain } from './fake-toolchain.js';
import { isRunning, type Outcome, Sandbox, until } from './flotilla.js';

const PLATFORM = addonPlatform();

/** A copy of the compiled package whose stamp the tests control, without the addon that the checkout may have. */
let installed: string;
let tools: FakeToolchain;
let sandbox: Sandbox;
let addons: string;
let env: Record<string, string>;

function install(): void {
  installed ??= join(temporaryDirectory(), 'node_modules/flotilla-rpc');
  if (existsSync(installed)) return;
  const filter = (path: string): boolean => !/\.map$|\.d\.ts$|quic[\\/]engine$/.test(path);
  cpSync(join(PROJECT_ROOT, 'dist/src'), join(installed, 'src'), { recursive: true, filter });
  writeFileSync(join(installed, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(PROJECT_ROOT, 'node_modules'), join(installed, 'node_modules'));
}

function stamp(digest: string, packagedPlatforms: readonly string[] = []): void {
  const text = `export const ADDON_STAMP = ${JSON.stringify({ digest, packagedPlatforms })};`;
  writeFileSync(join(installed, 'src/transport/quic/addon-stamp.js'), text);
}

function prepare(): void {
  install();
  stamp('one');
  tools = new FakeToolchain(tripleOf(PLATFORM) ?? '');
  sandbox = new Sandbox();
  sandbox.main = join(installed, 'src/cli/main.js');
  addons = join(sandbox.dir, 'flotilla/addons');
  const unset = { FLOTILLA_ADDON_DIR: '', FLOTILLA_ENGINE: '', FLOTILLA_PROTOCOL: '' };
  env = { ...tools.env, ...unset, XDG_CACHE_HOME: sandbox.dir };
}

const build = (...args: string[]): Promise<Outcome> => sandbox.run(['engine', 'build', ...args], { env });

describe('flotilla engine build', () => {
  beforeEach(prepare);
  afterEach(() => sandbox.clean());

  it('builds once into the cache, with the notices of the linked crates, and doctor then reports the addon', async () => {
    const doctor = async () => (await sandbox.run(['doctor'], { env })).stdout;
    expect(await doctor()).to.match(/^tip +QUIC engine of this machine: .*not built.*\n +run `flotilla engine build`/m);
    const file = addonPath(addons, PLATFORM, 'one');
    expect(await build()).to.include({
      code: 0,
      stdout: `built ${file}\nnodes that start from now on use the addon ${file}\n`,
    });
    const notices = readFileSync(file.replace(/node$/, 'LICENSES.txt'), 'utf8');
    expect(notices).to.include('The licence of quiche').and.not.include('macro');
    expect(await doctor()).to.include(`ok       QUIC engine of this machine: the addon ${file}\n`);

    env.FLOTILLA_ENGINE = 'matrixai';
    expect(JSON.parse((await build('--json')).stdout)).to.deep.equal({
      file,
      platform: PLATFORM,
      built: false,
      engine: 'matrixai',
    });
    expect(tools.compilations).to.have.length(1);
    expect(readdirSync(tools.env.CARGO_TARGET_DIR)).to.deep.equal([]);
  });

  it('names every missing or outdated prerequisite in one line, with the commands that install them', async () => {
    tools.program('rustc', 'echo rustc 1.9.0');
    tools.program('cmake', 'echo cmake version 3.5.1');
    for (const name of ['c++', 'git', 'libclang-14.so.1']) rmSync(join(tools.folder, name));
    const { code, stderr } = await build();
    expect(code).to.equal(1);
    expect(stderr).to.match(
      /^flotilla: PREREQUISITES_MISSING: the build needs Rust 1\.\d+ or newer \(found 1\.9\.0\), CMake 3\.22 or newer \(found 3\.5\.1\), a C\+\+ compiler, libclang .*, git; run `rustup update`, and run `apt-get install cmake g\+\+ libclang-dev git`$/m,
    );
  });

  it("prints Cargo's diagnostics if it fails, and keeps the previous addon", async () => {
    const file = putAddon(addons, 'one');
    tools.compileWith("echo 'error: linking failed' >&2; echo '  ld: no space left' >&2; exit 101");
    const { code, stderr } = await build('--force');
    expect(code).to.equal(1);
    expect(stderr).to.match(/ld: no space left\nflotilla: BUILD_FAILED: cargo failed \(error: linking failed\).*\n$/);
    expect(existsSync(file)).to.equal(true);
  });

  it('shows progress in plain lines, lets a concurrent build finish, and stops the compilers when interrupted', async () => {
    const pidFile = join(sandbox.dir, 'compiler.pid');
    tools.compileWith(`if [ ! -e ${pidFile} ]; then sleep 170 & echo $! >${pidFile}; wait; fi`);
    const first = sandbox.start(['engine', 'build'], env);
    await until(() => existsSync(pidFile));
    expect(readdirSync(join(addons, 'one'))).to.deep.equal([]);
    expect(await build()).to.include({ code: 0 });
    await first.sees(/^building the addon \(.*\): compiled 1 of 2 crates; BoringSSL takes several minutes$/m, 'stderr');
    const { code, stderr } = await first.signal('SIGINT');
    expect([code, stderr.includes('flotilla: INTERRUPTED'), stderr.includes('\r')]).to.deep.equal([1, true, false]);
    await until(() => !isRunning(Number(readFileSync(pidFile, 'utf8'))));
    expect(readdirSync(join(addons, 'one'))).to.have.length(2);
    expect(readdirSync(tools.env.CARGO_TARGET_DIR)).to.deep.equal([]);
  });

  it('rejects a directory that other users can write before it compiles', async () => {
    env.FLOTILLA_ADDON_DIR = temporaryDirectory();
    chmodSync(env.FLOTILLA_ADDON_DIR, 0o777);
    const { code, stderr } = await build();
    expect([code, tools.compilations]).to.deep.equal([1, []]);
    expect(stderr).to.include(`other users can write to ${env.FLOTILLA_ADDON_DIR}`);
  });

  it('builds for Windows with the static C runtime, with notices per platform, and rejects an unknown target', async () => {
    const { stdout } = await build('--target', 'x86_64-pc-windows-msvc', '--out', 'out', '--json');
    expect(JSON.parse(stdout)).to.include({ platform: 'win32-x64', built: true, engine: null });
    expect(tools.compilations[0]).to.match(/--target=x86_64-pc-windows-msvc .* -Ctarget-feature=\+crt-static$/);
    expect(readdirSync(join(sandbox.dir, 'out/one'))).to.have.members([
      'flotilla-win32-x64.LICENSES.txt',
      'flotilla-win32-x64.node',
    ]);
    expect(await build('--target', 'wasm32')).to.include({ code: 2 });
  });
});

describe('the loader of the addon', () => {
  beforeEach(prepare);
  afterEach(() => rmSync(join(installed, 'src/transport/quic/engine'), { recursive: true, force: true }));

  /** Writes a program that prints the warnings and the engine. */
  function program(): string {
    const engines = JSON.stringify(join(installed, 'src/transport/quic/engines.js'));
    const logger = '{ warn: ({ cause, remedy }) => console.log(cause + "; " + remedy) }';
    const file = join(installed, 'program.mjs');
    writeFileSync(
      file,
      `import { loadEngine } from ${engines}; console.log((await loadEngine('auto', ${logger})).name);`,
    );
    return file;
  }

  /** Bundles the program as the book says, into a folder that has only `@matrixai/quic`. */
  function bundle(): string {
    const outfile = join(sandbox.dir, 'app.mjs');
    buildSync({
      entryPoints: [program()],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      external: ['@matrixai/quic'],
    });
    mkdirSync(join(sandbox.dir, 'node_modules'));
    symlinkSync(join(PROJECT_ROOT, 'node_modules/@matrixai'), join(sandbox.dir, 'node_modules/@matrixai'));
    return outfile;
  }

  const node = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)(process.execPath, args, { env })).stdout;

  it('does not load the addon of another version, and says how to rebuild it', async () => {
    putAddon(addons, 'one');
    stamp('two');
    expect(await node(program())).to.equal(
      `the addon in ${addons} was built for another version of Flotilla; build the addon with \`flotilla engine build\`\nmatrixai\n`,
    );
  });

  it('does not load a binary that other users could replace, also through a link', async () => {
    const shared = temporaryDirectory();
    putAddon(join(shared, 'addons'), 'one');
    env.FLOTILLA_ADDON_DIR = join(sandbox.dir, 'link');
    symlinkSync(join(shared, 'addons'), env.FLOTILLA_ADDON_DIR);
    expect(await node(program())).to.equal('addon\n');
    chmodSync(shared, 0o777);
    expect(await node(program()))
      .to.include(`other users can write to ${shared}`)
      .and.match(/\nmatrixai\n$/);
  });

  it('does not load a binary through a chain of links if other users could replace one of them', async () => {
    putAddon(addons, 'one');
    const shared = temporaryDirectory();
    symlinkSync(addons, join(shared, 'hop'));
    env.FLOTILLA_ADDON_DIR = join(sandbox.dir, 'link');
    symlinkSync(relative(sandbox.dir, join(shared, 'hop')), env.FLOTILLA_ADDON_DIR);
    expect(await node(program())).to.equal('addon\n');
    chmodSync(shared, 0o777);
    expect(await node(program()))
      .to.include(`${basename(shared)} (chmod go-w)`)
      .and.match(/\nmatrixai\n$/);
  });

  it("uses the package's binary if the user's does not load", async () => {
    writeFileSync(putAddon(addons, 'one'), 'damaged');
    expect(await node(program())).to.match(/^the addon .* does not load .*\nmatrixai\n$/);
    putAddon(join(installed, 'src/transport/quic/engine'), 'one');
    expect(await node(program())).to.equal('addon\n');
  });

  it('finds the addon under the permission model, or names the missing flag', async () => {
    putAddon(addons, 'one');
    const readable = [PROJECT_ROOT, installed, tools.folder].map((path) => `--allow-fs-read=${path}`);
    const flags = ['--permission', '--allow-addons', ...readable];
    expect(await node(...flags, `--allow-fs-read=${addons}`, program())).to.equal('addon\n');
    expect(await node(...flags, program())).to.include(`without --allow-fs-read=${addons};`);
  });

  it("finds the user's addon from a bundle, and tells it if the one next to it is outdated", async () => {
    const app = bundle();
    putAddon(join(sandbox.dir, 'engine'), 'older');
    expect(await node(app)).to.match(/engine was built for another version.*\nmatrixai\n$/);
    putAddon(addons, 'one');
    expect(await node(app)).to.equal('addon\n');
  });

  it("tells a bundle that it lacks the package's addon, and finds it in a copied folder or in the installed package", async () => {
    stamp('one', [PLATFORM]);
    const app = bundle();
    expect(await node(app)).to.match(/a bundle needs a copy of flotilla-rpc\/lib\/engine next to it.*\nmatrixai\n$/);
    const copied = putAddon(join(sandbox.dir, 'engine'), 'one');
    expect(await node(app)).to.equal('addon\n');
    rmSync(copied);
    putAddon(join(sandbox.dir, 'node_modules/flotilla-rpc/lib/engine'), 'one');
    cpSync(join(PROJECT_ROOT, 'package.json'), join(sandbox.dir, 'node_modules/flotilla-rpc/package.json'));
    expect(await node(app)).to.equal('addon\n');
  });
});

function putAddon(directory: string, digest: string): string {
  const file = addonPath(directory, PLATFORM, digest);
  const version = /INTERFACE: u32 = (\d+)/.exec(readFileSync(join(PROJECT_ROOT, 'src/engine/src/lib.rs'), 'utf8'))?.[1];
  mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
  writeFileSync(file, `fake ${version}`, { mode: 0o755 });
  return file;
}
