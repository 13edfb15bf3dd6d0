import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { formatDuration } from '../../base/index.js';
import { userCacheDirectory } from '../../transport/quic/index.js';
import { CommandFailure, systemCode } from '../failure.js';
import { ProgressLine } from '../output/progress-line.js';
import { writeAtomically } from '../output/write-file.js';
import { type CargoOptions, cargo } from './cargo.js';
import { copyFolder } from './copy-folder.js';
import { type Crate, noticesOf } from './notices.js';
import { checkPrerequisites, type Toolchain } from './prerequisites.js';
import { rustFlags } from './targets.js';

/**
 * Compiles the crate that the package contains for a Rust target, and writes the binary to `file` with its licence
 * notices next to it. The folder of `file` must exist. The binary appears complete or not at all, also if builds run
 * concurrently or are interrupted.
 *
 * @throws CommandFailure
 */
export async function buildAddon(triple: string, file: string, signal: AbortSignal): Promise<void> {
  // BoringSSL takes minutes to compile, so all projects and versions share one target directory. Cargo locks it.
  const targetDirectory = resolve(process.env.CARGO_TARGET_DIR || join(userCacheDirectory(), 'engine'));
  const cwd = await makeWorkFolder(targetDirectory);
  const progress = new BuildProgress();
  try {
    // The package may be read-only, inside a zip file of Yarn, or below the Cargo settings of another project.
    await copyFolder(join(dirname(fileURLToPath(import.meta.url)), 'crate'), cwd);
    const toolchain = await checkPrerequisites(cwd, triple);
    const env = { ...process.env, ...rustFlags(triple, process.env), CARGO_TARGET_DIR: targetDirectory };
    const options: CargoOptions = { cwd, env, signal, onStatus: progress.onStatus, onFailure: () => progress.end() };
    progress.setStep('downloading crates');
    const crates = await linkedCrates(toolchain, options);
    const notices = noticesOf(crates);
    const binary = await compile(toolchain, options, progress);
    await writeAtomically(file.replace(/node$/, 'LICENSES.txt'), Buffer.from(notices), 0o644);
    await writeAtomically(file, binary, 0o755);
  } finally {
    progress.end();
    await rm(cwd, { recursive: true, force: true });
  }
}

async function makeWorkFolder(targetDirectory: string): Promise<string> {
  try {
    await mkdir(targetDirectory, { recursive: true, mode: 0o755 });
    return await mkdtemp(join(targetDirectory, 'source-'));
  } catch (error) {
    const problem = `${targetDirectory} cannot be written (${systemCode(error)}); set CARGO_TARGET_DIR`;
    throw new CommandFailure(problem, 'FILE_UNUSABLE');
  }
}

/** The third-party crates whose code is in the binary, which excludes macros and build scripts. */
async function linkedCrates({ triple }: Toolchain, options: CargoOptions): Promise<Crate[]> {
  const metadata = await cargo('metadata', ['--format-version=1', `--filter-platform=${triple}`], options);
  const { packages } = JSON.parse(metadata) as { packages: (Crate & { source: string | null })[] };
  const linked = await dependencies('normal,no-proc-macro', triple, options);
  return packages.filter(({ name, version, source }) => source !== null && linked.has(`${name} v${version}`));
}

/** The crate and its dependencies of some kinds, each as `NAME vVERSION`. */
async function dependencies(edges: string, triple: string, options: CargoOptions): Promise<Set<string>> {
  const tree = await cargo('tree', [`--edges=${edges}`, '--prefix=none', `--target=${triple}`], options);
  return new Set(tree.match(/^\S+ v\S+/gm));
}

async function compile(toolchain: Toolchain, options: CargoOptions, progress: BuildProgress): Promise<Buffer> {
  const { triple, isCross } = toolchain;
  const { size: total } = await dependencies('normal,build', triple, options);
  const compiled = new Set<string>();
  const count = (): void => {
    const hint = [...compiled].some((id) => id.includes('boring-sys')) ? '' : '; BoringSSL takes several minutes';
    progress.setStep(`compiled ${compiled.size} of ${total} crates${hint}`);
  };
  const onOutput = (line: string): void => {
    if (!line.startsWith('{"reason":"compiler-artifact"')) return;
    const { package_id: id, target } = JSON.parse(line) as { package_id: string; target: { kind: string[] } };
    if (!target.kind.includes('custom-build')) compiled.add(id);
    count();
  };
  count();
  // Cargo's own output file is shared with concurrent builds, which may have another source. A unique argument also
  // makes Cargo compile the crate, instead of trusting modification times.
  const output = join(options.cwd, 'flotilla.node');
  const target = isCross ? [`--target=${triple}`] : [];
  const args = ['--lib', '--release', '--message-format=json-render-diagnostics', ...target];
  await cargo('rustc', [...args, '--', `--emit=link=${output}`], { onOutput, ...options });
  return await readFile(output);
}

/** Shows the current step with the elapsed time, which also advances while one crate compiles for minutes. */
class BuildProgress {
  private step = 'checking the prerequisites';
  private isBlocked = false;
  private readonly line = new ProgressLine();
  private readonly startedMs = performance.now();
  private readonly timer = setInterval(() => this.show(), 500);

  readonly onStatus = (status: string): void => {
    this.isBlocked = status === 'Blocking';
  };

  setStep(step: string): void {
    this.step = step;
    this.isBlocked = false;
  }

  end(): void {
    clearInterval(this.timer);
    this.line.end();
  }

  private show(): void {
    const elapsed = formatDuration(Math.round((performance.now() - this.startedMs) / 1_000) * 1_000);
    this.line.show(`building the addon (${elapsed}): ${this.isBlocked ? 'waiting for another build' : this.step}`);
  }
}
