import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, delimiter, join } from 'node:path';
import { CommandFailure } from '../failure.js';
import { platformOf } from './targets.js';

export interface Toolchain {
  readonly triple: string;
  /** Whether Rust's own target is another one. */
  readonly isCross: boolean;
}

/**
 * Checks that this machine can compile the crate in the folder `crate` for a Rust target.
 *
 * @throws CommandFailure `PREREQUISITES_MISSING`, which names everything that is missing and how to install it
 */
export async function checkPrerequisites(crate: string, triple: string): Promise<Toolchain> {
  // rustup selects a toolchain by the working directory.
  const probe: Probe = (program, ...args) =>
    new Promise((resolve) => {
      execFile(program, args, { cwd: crate }, (error, stdout) => resolve(error === null ? stdout : undefined));
    });
  const [rustc, cargo, tools] = await Promise.all([
    probe('rustc', '-vV'),
    probe('cargo', '--version'),
    missingTools(probe, triple),
  ]);
  const host = /^host: (\S+)/m.exec(rustc ?? '')?.[1] ?? triple;
  const isCross = platformOf(host) !== platformOf(triple);
  const rustMin = /^rust-version = "(.+)"/m.exec(readFileSync(join(crate, 'Cargo.toml'), 'utf8'))?.[1] ?? '0.0';
  const rust = cargo === undefined ? undefined : rustc;

  const [names, remedies] = [tools.map(({ name }) => name), tools.length === 0 ? [] : [installAdvice(tools)]];
  if (!isAtLeast(rust, rustMin)) {
    names.unshift(needed('Rust', rustMin, rust));
    remedies.unshift(rust === undefined ? 'install Rust from https://rustup.rs' : 'run `rustup update`');
  } else if (isCross) {
    const libraries = await probe('rustc', '--print', 'target-libdir', '--target', triple);
    if (!existsSync(libraries?.trim() ?? '')) {
      names.unshift(`the Rust target ${triple}`);
      remedies.unshift(`run \`rustup target add ${triple}\``);
    }
  }
  if (names.length === 0) return { triple: isCross ? triple : host, isCross };
  throw new CommandFailure(`the build needs ${names.join(', ')}; ${remedies.join(', and ')}`, 'PREREQUISITES_MISSING');
}

/** Resolves to what a program prints, or to `undefined` if it is missing or fails. */
type Probe = (program: string, ...args: string[]) => Promise<string | undefined>;

interface Tool {
  readonly name: string;
  readonly key: 'cmake' | 'compiler' | 'make' | 'libclang' | 'git' | 'nasm';
}

/** What boring-sys needs to compile BoringSSL, found through the same variables. */
async function missingTools(probe: Probe, triple: string): Promise<Tool[]> {
  const { env } = process;
  const isWindows = process.platform === 'win32';
  const has = async (...command: Parameters<Probe>): Promise<boolean> => (await probe(...command)) !== undefined;
  const [cmake, hasCompiler, hasMake, hasGit, hasClang, hasNasm] = await Promise.all([
    probe(env.CMAKE || 'cmake', '--version'),
    isWindows ? hasVisualCpp(probe) : has(...compilerOf(triple), '--version'),
    isWindows || Boolean(env.CMAKE_GENERATOR) || has('make', '--version'),
    has('git', '--version'),
    hasLibclang(probe),
    !isWindows || has('nasm', '-v'),
  ]);
  const tools: [isPresent: boolean, tool: Tool][] = [
    [isAtLeast(cmake, CMAKE_MIN), { key: 'cmake', name: needed('CMake', CMAKE_MIN, cmake) }],
    [hasCompiler, { key: 'compiler', name: 'a C++ compiler' }],
    [hasMake, { key: 'make', name: 'make' }],
    [hasClang, { key: 'libclang', name: 'libclang (LIBCLANG_PATH names its folder)' }],
    [hasGit, { key: 'git', name: 'git' }],
    [hasNasm, { key: 'nasm', name: 'NASM' }],
  ];
  return tools.filter(([isPresent]) => !isPresent).map(([, tool]) => tool);
}

function compilerOf(triple: string): [program: string, ...args: string[]] {
  const { env } = process;
  const given = env[`CXX_${triple}`] || env[`CXX_${triple.replaceAll('-', '_')}`] || env.CXX || 'c++';
  // The variable may hold a wrapper or flags, such as `ccache g++`.
  const [program = given, ...args] = existsSync(given) ? [given] : given.trim().split(/\s+/);
  return [program, ...args];
}

async function hasVisualCpp(probe: Probe): Promise<boolean> {
  if (process.env.CXX || process.env.VCINSTALLDIR) return true;
  const vswhere = join(process.env['ProgramFiles(x86)'] ?? '', 'Microsoft Visual Studio/Installer/vswhere.exe');
  const component = 'Microsoft.VisualStudio.Component.VC.Tools.x86.x64';
  return Boolean((await probe(vswhere, '-products', '*', '-requires', component, '-property', 'instanceId'))?.trim());
}

/** Looks where bindgen does. */
async function hasLibclang(probe: Probe): Promise<boolean> {
  const isLibclang = (name: string): boolean => /^libclang(?:-[\d.]+)?\.(?:so(?:\.[\d.]+)?|dylib|dll)$/.test(name);
  const contains = (folder: string): boolean => namesIn(folder).some(isLibclang);
  const { LIBCLANG_PATH, LLVM_CONFIG_PATH, LD_LIBRARY_PATH = '', LIBRARY_PATH = '' } = process.env;
  if (LIBCLANG_PATH !== undefined) {
    return contains(LIBCLANG_PATH) || (isLibclang(basename(LIBCLANG_PATH)) && existsSync(LIBCLANG_PATH));
  }
  const prefix = (await probe(LLVM_CONFIG_PATH || 'llvm-config', '--prefix'))?.trim();
  const folders = [
    ...(prefix === undefined ? [] : ['bin', 'lib', 'lib64'].map((name) => join(prefix, name))),
    ...`${LD_LIBRARY_PATH}${delimiter}${LIBRARY_PATH}`.split(delimiter),
  ];
  return folders.some(contains) || LIBCLANG_FOLDERS.some((pattern) => expand(pattern).some(contains));
}

/** The paths that match an absolute pattern, in which `*` may end a name. */
function expand(pattern: string): string[] {
  const [root, ...parts] = pattern.split('/');
  let paths = [`${root}/`];
  for (const part of parts) {
    const namesOf = (path: string): string[] =>
      part.endsWith('*') ? namesIn(path).filter((name) => name.startsWith(part.slice(0, -1))) : [part];
    paths = paths.flatMap((path) => namesOf(path).map((name) => join(path, name)));
  }
  return paths;
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function installAdvice(tools: readonly Tool[]): string {
  const folders = (process.env.PATH ?? '').split(delimiter);
  const isOnPath = (program: string): boolean => folders.some((folder) => existsSync(join(folder, program)));
  const installer = INSTALLERS.find(
    ({ platform, program }) => platform === process.platform && (!program || isOnPath(program)),
  );
  if (installer === undefined) return "install the build tools with your system's package manager";
  return `run \`${installer.command(tools.map(({ key }) => installer.packages[key] ?? key))}\``;
}

function needed(name: string, versionMin: string, output: string | undefined): string {
  const found = versionIn(output);
  return `${name} ${versionMin} or newer${found === undefined ? '' : ` (found ${found})`}`;
}

function isAtLeast(output: string | undefined, versionMin: string): boolean {
  const found = versionIn(output);
  return found !== undefined && found.localeCompare(versionMin, 'en', { numeric: true }) >= 0;
}

function versionIn(output: string | undefined): string | undefined {
  return /\d+\.\d+(?:\.\d+)?/.exec(output ?? '')?.[0];
}

/** Required by BoringSSL. */
const CMAKE_MIN = '3.22';

const LIBCLANG_FOLDERS = [
  ...['/usr', '/usr/local'].flatMap((prefix) => [`${prefix}/lib*`, `${prefix}/lib*/*`, `${prefix}/lib*/*/lib*`]),
  '/usr/local/llvm*/lib*',
  '/usr/local/opt/llvm*/lib',
  '/Library/Developer/CommandLineTools/usr/lib',
  '/Applications/Xcode*/Contents/Developer/Toolchains/XcodeDefault.xctoolchain/usr/lib',
  'C:/Program Files*/LLVM/bin',
  'C:/LLVM/bin',
  'C:/Users/*/scoop/apps/llvm/current/bin',
  'C:/Program Files*/Microsoft Visual Studio/*/*/VC/Tools/Llvm/x64/bin',
];

interface Installer {
  readonly platform: NodeJS.Platform;
  /** Tells the distributions of Linux apart. */
  readonly program?: string;
  /** The packages whose name is not the tool's key. */
  readonly packages: Partial<Record<Tool['key'], string>>;
  command(packages: readonly string[]): string;
}

const INSTALLERS: readonly Installer[] = [
  {
    platform: 'linux',
    program: 'apt-get',
    packages: { compiler: 'g++', libclang: 'libclang-dev' },
    command: (packages) => `apt-get install ${packages.join(' ')}`,
  },
  {
    platform: 'linux',
    program: 'dnf',
    packages: { compiler: 'gcc-c++', libclang: 'clang-devel' },
    command: (packages) => `dnf install ${packages.join(' ')}`,
  },
  {
    platform: 'linux',
    program: 'apk',
    packages: { compiler: 'g++ linux-headers', libclang: 'clang-dev' },
    command: (packages) => `apk add ${packages.join(' ')}`,
  },
  {
    platform: 'darwin',
    packages: {},
    // Apple's command line tools have everything but CMake.
    command: (packages) =>
      [...new Set(packages.map((name) => (name === 'cmake' ? 'brew install cmake' : 'xcode-select --install')))].join(
        '; ',
      ),
  },
  {
    platform: 'win32',
    packages: { compiler: 'visualstudio2022-workload-vctools', libclang: 'llvm' },
    command: (packages) => `choco install ${packages.join(' ')}`,
  },
];
