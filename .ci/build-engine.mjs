/**
 * `npm run build:engine [-- --target TRIPLE]` builds the QUIC addon in `src/engine` and puts it into `src/engine/build`, from where
 * `npm run build` and `npm pack` take it. It needs Rust, CMake, a C++ compiler and libclang.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

/** The Rust targets, and the name under which the loader looks for the addon of each. */
const PLATFORMS = {
  'x86_64-unknown-linux-gnu': 'linux-x64',
  'aarch64-unknown-linux-gnu': 'linux-arm64',
  'x86_64-unknown-linux-musl': 'linux-x64-musl',
  'aarch64-unknown-linux-musl': 'linux-arm64-musl',
  'x86_64-apple-darwin': 'darwin-x64',
  'aarch64-apple-darwin': 'darwin-arm64',
  'x86_64-pc-windows-msvc': 'win32-x64',
};
const LIBRARIES = { linux: 'libflotilla_engine.so', darwin: 'libflotilla_engine.dylib', win32: 'flotilla_engine.dll' };

const crate = join(fileURLToPath(import.meta.url), '../../src/engine');
// BoringSSL takes minutes to compile, so all checkouts share one build directory.
const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'flotilla/engine');
const env = { ...process.env, CARGO_TARGET_DIR: resolve(process.env.CARGO_TARGET_DIR || cache) };

const { target } = parseArguments();
const triple = target ?? hostTriple();
// Alpine's own compiler names itself as the vendor.
const platform = PLATFORMS[triple.replace('-alpine-', '-unknown-')];
if (platform === undefined) fail(`the target ${triple} is not one of ${Object.keys(PLATFORMS).join(', ')}`, 2);
// Rust links musl statically by default, which rules out a shared library.
if (platform.endsWith('-musl')) env.RUSTFLAGS = `${env.RUSTFLAGS ?? ''} -C target-feature=-crt-static`;

const flags = ['--release', '--locked', ...(target === undefined ? [] : ['--target', target])];
// Cargo compares modification times, and would accept the crate as another checkout has built it.
cargo('clean', '--quiet', '--package', 'flotilla-engine', ...flags);
cargo('build', ...flags);

const addon = join(crate, 'build', `flotilla-${platform}.node`);
mkdirSync(join(crate, 'build'), { recursive: true });
copyFileSync(join(env.CARGO_TARGET_DIR, target ?? '', 'release', LIBRARIES[platform.split('-')[0]]), `${addon}.tmp`);
renameSync(`${addon}.tmp`, addon);
writeFileSync(join(crate, 'build/LICENSES.txt'), licenses());
console.log(`built ${addon}`);

function parseArguments() {
  try {
    return parseArgs({ options: { target: { type: 'string' } } }).values;
  } catch (error) {
    return fail(`${error.message}\nusage: npm run build:engine [-- --target TRIPLE]`, 2);
  }
}

function hostTriple() {
  const { stdout } = spawnSync('rustc', ['-vV'], { encoding: 'utf8' });
  return /^host: (.+)$/m.exec(stdout ?? '')?.[1].trim() ?? fail('rustc is not on PATH: install Rust');
}

/** The licences of the crates that are linked into the addon, and of BoringSSL, which must accompany a binary. */
function licenses() {
  const output = (...args) => execFileSync('cargo', [...args, '--locked'], { cwd: crate, env, maxBuffer: 2 ** 26 });
  const tree = `${output('tree', '--edges', 'normal,no-proc-macro', '--prefix', 'none', '--target', triple)}`;
  const { packages } = JSON.parse(output('metadata', '--format-version', '1', '--filter-platform', triple));
  const linked = packages.filter(
    ({ name, version, source }) => source && `\n${tree}`.includes(`\n${name} v${version}`),
  );
  const sections = linked.map(({ name, version, license, manifest_path: manifest }) => {
    const folders = [dirname(manifest), join(dirname(manifest), 'deps/boringssl')].filter((path) => existsSync(path));
    const texts = folders.flatMap((folder) =>
      readdirSync(folder, { withFileTypes: true })
        .filter((entry) => entry.isFile() && /^(?:LICEN[CS]E|COPYING|NOTICE)/i.test(entry.name))
        .map((entry) => readFileSync(join(folder, entry.name), 'utf8')),
    );
    return [`==== ${name} ${version} (${license})`, ...texts].join('\n\n');
  });
  return sections.join('\n\n');
}

function cargo(...args) {
  const { error, status } = spawnSync('cargo', args, { cwd: crate, env, stdio: 'inherit' });
  if (error !== undefined) fail(`cargo did not start (${error.code}): install Rust`);
  if (status !== 0) {
    fail(
      `cargo ${args[0]} failed. Besides Rust, the build needs CMake, a C++ compiler, git and libclang ` +
        '(Debian and Ubuntu: apt-get install cmake g++ git libclang-dev)',
    );
  }
}

function fail(message, code = 1) {
  console.error(`build:engine: ${message}`);
  process.exit(code);
}
