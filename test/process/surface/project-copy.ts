import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';

/** Parts of the built project in a temporary folder, where a test can break them. */
export class ProjectCopy {
  private readonly root = temporaryDirectory();

  constructor(...paths: string[]) {
    for (const path of ['package.json', ...paths]) {
      cpSync(join(PROJECT_ROOT, path), join(this.root, path), { recursive: true });
    }
    symlinkSync(join(PROJECT_ROOT, 'node_modules'), join(this.root, 'node_modules'), 'junction');
  }

  write(path: string, text: string): void {
    writeFileSync(join(this.root, path), text);
  }

  /** Replaces a text in all files whose path ends with `end`. Fails if none contains it. */
  replace(end: string, from: string, to: string): void {
    const files = readdirSync(this.root, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .filter((file) => file.endsWith(join(end)) && readFileSync(file, 'utf8').includes(from));
    expect(files, `files with ${from}`).to.not.deep.equal([]);
    for (const file of files) writeFileSync(file, readFileSync(file, 'utf8').replaceAll(from, to));
  }

  /** Runs a script of the project in the copy. */
  run(script: string, ...args: string[]): { status: number | null; output: string } {
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(PROJECT_ROOT, script), ...args], {
      cwd: this.root,
      encoding: 'utf8',
    });
    return { status, output: stdout + stderr };
  }
}
