import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { addonPath, addonPlatform } from '../../../src/transport/quic/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { Image } from '../deployment/image.js';
import { ROOT } from '../examples/program.js';
import { Project } from './project.js';

/** Enough for BoringSSL, although the tests share Cargo's target directory with `npm run build:engine`. */
const BUILD_TIMEOUT_MS = 1_800_000;
const FLOTILLA = ['npx', '--no', '--', 'flotilla'] as const;
/** Runs a cluster, and prints the path of the addon that it has loaded. */
const BODY = `
  Cluster.local({ workers: 0 }).then(async (cluster) => {
    await cluster.close();
    console.log(process.report.getReport().sharedObjects.find((file) => /flotilla-[\\w-]+\\.node$/.test(file)));
  });`;

describe('flotilla engine build in a project that has installed a tarball without the addon', function () {
  this.timeout(BUILD_TIMEOUT_MS);
  let project: Project;
  let addons: string;
  let file: string;

  /** `doctor` exits with 1 without a cluster. */
  const doctor = (): Promise<string> => project.run(...FLOTILLA, 'doctor').catch(String);

  before(async () => {
    addons = temporaryDirectory();
    file = addonPath(addons, addonPlatform());
    const packed = new Project();
    const filter = (path: string): boolean => path !== join(ROOT, 'lib/engine');
    for (const path of ['package.json', 'lib'])
      cpSync(join(ROOT, path), join(packed.folder, path), { recursive: true, filter });
    await packed.run('npm', 'pkg', 'delete', 'scripts', 'bundleDependencies');
    const tarball = join(packed.folder, (await packed.run('npm', 'pack', '--silent')).trim());
    project = new Project({ FLOTILLA_ADDON_DIR: addons, FLOTILLA_ENGINE: 'auto' });
    await project.run('npm', 'install', tarball);
    completeLockfile(project);
    project.write('app.js', `import { Cluster } from 'flotilla-rpc';${BODY}`);
    await project.run('npm', 'pkg', 'set', 'type=module');
  });

  it('gives an addon that doctor reports, also after npm ci', async () => {
    rmSync(file, { force: true });
    expect(await doctor()).to.match(/QUIC engine of this machine: @matrixai\/quic.*\n +run `flotilla engine build`/);
    expect(await project.run(...FLOTILLA, 'engine', 'build')).to.include(`use the addon ${file}\n`);
    await project.run('npm', 'ci');
    expect(await doctor()).to.include(`QUIC engine of this machine: the addon ${file}\n`);
  });

  it('writes a notice for every crate that Cargo links', () => {
    const notices = readFileSync(file.replace(/node$/, 'LICENSES.txt'), 'utf8').split(/^==== /m);
    const args = ['tree', '--locked', '--edges=normal,no-proc-macro', '--prefix=none'];
    const [, ...crates] = `${execFileSync('cargo', args, { cwd: join(ROOT, 'src/engine') })}`.match(/^\S+/gm) ?? [];
    for (const name of [...crates, 'napi', 'BoringSSL']) {
      expect(
        notices.find((text) => text.split(/\s/)[0] === name),
        name,
      ).to.match(/copyright/i);
    }
  });

  it('serves worker threads, the CommonJS copy and the permission model', async () => {
    project.write('thread.js', "import { Worker } from 'node:worker_threads';new Worker('./app.js');");
    project.write('copy.cjs', `const { Cluster } = require('./node_modules/flotilla-rpc/lib/index.cjs');${BODY}`);
    const flags = [
      '--permission',
      '--allow-addons',
      '--allow-worker',
      '--allow-net',
      `--allow-fs-read=${project.folder}`,
      `--allow-fs-read=${addons}`,
    ];
    for (const args of [['thread.js'], ['copy.cjs'], [...flags, 'app.js']]) {
      expect(await project.node(...args), args.join(' ')).to.equal(`${file}\n`);
    }
  });

  it("serves an application that is bundled with the book's command", async () => {
    const book = readFileSync(join(ROOT, 'book/src/getting-started.md'), 'utf8');
    const args = /^npx esbuild (app\.js .*)$/m.exec(book)?.[1]?.split(' ') ?? [];
    await project.run(join(ROOT, 'node_modules/.bin/esbuild'), ...args);
    expect(await project.node('app.mjs')).to.equal(`${file}\n`);
  });
});

describe('the Docker image with its stage that builds the addon', () => {
  it('uses that addon, and has its notices', async function () {
    this.timeout(BUILD_TIMEOUT_MS);
    const image = await Image.ofFlotilla({ withAddon: true });
    const file = addonPath(image.path('/usr/local/lib/flotilla-addons'), addonPlatform());
    expect(await image.run('flotilla doctor || true')).to.include(`QUIC engine of this machine: the addon ${file}\n`);
    expect(existsSync(file.replace(/node$/, 'LICENSES.txt'))).to.equal(true);
  });
});

/** `npm ci` needs the QUIC binaries of all platforms in the lockfile, and npm omits those that a registry mirror lacks. */
function completeLockfile(project: Project): void {
  const [own, lockfile] = [ROOT, project.folder].map((folder) =>
    JSON.parse(readFileSync(join(folder, 'package-lock.json'), 'utf8')),
  );
  for (const path of Object.keys(own.packages).filter((each) => each.startsWith('node_modules/@matrixai/quic-'))) {
    lockfile.packages[path] ??= own.packages[path];
  }
  project.write('package-lock.json', JSON.stringify(lockfile));
}
