import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { encodePng } from '../../../examples/image-service/pixels.js';
import { INSTALL_TIMEOUT_MS, read } from '../package/installation.js';
import { Project, removeProjects } from '../package/project.js';
import { endPrograms, Program, ROOT } from './program.js';

const PHOTO = encodePng(640, Array(480).fill(new Uint8Array(3 * 640)));
const { scripts } = JSON.parse(read('examples/photos/package.json'));

describe('the photo example', () => {
  let project: Project;
  let cluster: Program;
  let api: Program;
  let url: string;

  async function post(album: string, body: Uint8Array | string) {
    const response = await fetch(`${url}/albums/${album}/photos`, { method: 'POST', body });
    return { status: response.status, ...JSON.parse(await response.text()) };
  }

  before(async function () {
    this.timeout(INSTALL_TIMEOUT_MS);
    project = new Project();
    const cwd = project.folder;
    const filter = (path: string) => !/(node_modules|certs|albums|package-lock\.json)$/.test(path);
    cpSync(join(ROOT, 'examples/photos'), cwd, { recursive: true, filter });
    // npm would build the checkout again.
    await project.run('npm', 'pkg', 'delete', 'dependencies.flotilla-rpc', '--workspaces', '--include-workspace-root');
    await project.run('npm', 'install');
    symlinkSync(ROOT, join(cwd, 'node_modules/flotilla-rpc'), 'junction');

    const args = [...scripts.start.split(' ').slice(1), '--listen', '127.0.0.1:0', '--http', '127.0.0.1:0'];
    cluster = new Program(join(ROOT, 'lib/flotilla'), args, { cwd });
    const [, DIRECTORS] = await cluster.until(/role=director id=d1 address=(\S+)[\s\S]*role=cluster/);
    project.write('start.js', "import('./api/server.ts');");
    api = new Program(join(cwd, 'start'), [], { cwd, env: { DIRECTORS, PORT: '0', NODE_OPTIONS: '--import tsx' } });
    url = (await api.until(/listening on (\S+)\n/))[1]!;
  });
  after(async function () {
    await cluster?.stop().finally(endPrograms);
    await removeProjects.call(this);
  });

  it('has no type errors, and the command that the book shows', async () => {
    expect(await project.run('npm', 'run', '-s', 'check')).to.equal('');
    expect(read('book/src/guide/photo-service.md')).to.include(`npx ${scripts.start} 2>&1`);
  });

  it('stores a smaller copy of a photo', async () => {
    const reply = await post('holiday', PHOTO);
    expect(reply).to.include({ status: 201, width: 320, height: 240 });
    expect(readFileSync(join(project.folder, reply.file)).toString('latin1', 8, 12)).to.equal('WEBP');
  });

  it('answers with the details of a declared error', async () => {
    expect(await post('work', PHOTO)).to.deep.equal({
      status: 404,
      error: 'choose one of these albums: holiday, family',
    });
  });

  it('rejects a photo that is too large', async () => {
    expect(await post('holiday', new Uint8Array(21_000_000))).to.include({ status: 413 });
  });

  it('leads from the reply of a failed request to its worker and its cause', async () => {
    const { status, requestId, failureId } = await post('holiday', 'not a photo');
    expect(status).to.equal(500);
    const entryOf = async (program: Program) =>
      JSON.parse((await program.until(RegExp(`\\{.*"${failureId}".*\\}\\n`)))[0]);
    const entry = await entryOf(cluster);
    expect(entry).to.include({ requestId, id: (await entryOf(api)).failedNode });
    expect(entry.err.message).to.include('unsupported image format');
  });
});
