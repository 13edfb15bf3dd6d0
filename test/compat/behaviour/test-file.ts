import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { codeOf } from './module-code.js';
import { type Import, importsOf } from './module-imports.js';

/** It assembles nodes from internal parts, so the tests of all releases get the current one. */
export const SIMULATED_CLUSTER = 'dist/test/sim/cluster/simulated-cluster.js';

/** These start processes and create certificates. They change often, without changing what a test expects. */
const HARNESS =
  /^dist\/test\/(support\/(certs|processes|skip)|compat\/releases|process\/(cli\/(flotilla|exit|timeouts)|examples\/program))\.js$/;
/** A path in a string that is not part of an import statement. */
const QUOTED_PATH = /(?<=['`])(?<!from ')[\w-]*[./][\w./-]+/g;

/** A compiled test file of a build, with the support files, examples and pages that it imports or names. */
export class TestFile {
  /** The path of its source, relative to the project. */
  readonly path: string;
  /** What all of these files import from `src`. */
  readonly imports: Import[] = [];
  /** The paths of these files, relative to the project. */
  private readonly files: Set<string>;
  private cachedPieces: Set<string> | undefined;
  private readonly dir: string;

  constructor(dir: string, path: string) {
    this.dir = dir;
    this.path = path;
    this.files = new Set([`dist/${path.replace(/\.ts$/, '.js')}`]);
    for (const file of this.files) {
      if (file.endsWith('.js') && file !== SIMULATED_CLUSTER) this.addModule(file);
    }
  }

  get isExample(): boolean {
    return /^test\/process\/(demo|examples)\//.test(this.path);
  }

  get isSimulated(): boolean {
    return this.files.has(SIMULATED_CLUSTER);
  }

  /** Whether this file has all tests of the other, with the same set-up, support files and examples. */
  covers(other: TestFile): boolean {
    return [...other.pieces].every((piece) => this.pieces.has(piece));
  }

  private get pieces(): Set<string> {
    this.cachedPieces ??= new Set([...this.files].flatMap((file) => this.piecesOf(file)));
    return this.cachedPieces;
  }

  private piecesOf(file: string): readonly string[] {
    if (HARNESS.test(file) || file === SIMULATED_CLUSTER) return [];
    if (!file.endsWith('.js')) return [readFileSync(join(this.dir, file), 'utf8')];
    const { pieces, literals } = codeOf(join(this.dir, file));
    // An example's test contributes inputs and expected output. How it starts and stops processes does not matter.
    return this.isExample && file.startsWith('dist/test/') ? literals : pieces;
  }

  private addModule(file: string): void {
    const module = join(this.dir, file);
    for (const imported of importsOf(module)) this.addImport(imported);
    if (HARNESS.test(file)) return;
    for (const [text] of readFileSync(module, 'utf8').matchAll(QUOTED_PATH)) {
      const named = resolve(dirname(module), text);
      if (text.endsWith('.js') && existsSync(named)) this.addImport({ module: named, name: '*', alias: '*' });
      if (/^book\/.*\.md$/.test(text) && existsSync(join(this.dir, text))) this.files.add(text);
      const example = /\bexamples\/[\w-]+(?=\/|$)/.exec(text)?.[0];
      if (example !== undefined) this.addExample(example);
    }
  }

  private addImport(imported: Import): void {
    const file = relative(this.dir, imported.module);
    if (file.startsWith('dist/src/')) this.imports.push(imported);
    else this.files.add(file);
  }

  private addExample(folder: string): void {
    if (!existsSync(join(this.dir, folder))) return;
    for (const name of readdirSync(join(this.dir, folder))) {
      const file = name.endsWith('.ts') ? `dist/${folder}/${name.replace(/\.ts$/, '.js')}` : `${folder}/${name}`;
      const isFile = statSync(join(this.dir, file), { throwIfNoEntry: false })?.isFile();
      if (isFile && name !== 'README.md') this.files.add(file);
    }
  }
}
