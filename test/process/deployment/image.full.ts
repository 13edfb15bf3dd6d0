import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { readProjectFile } from '../../unit/project/project-root.js';
import { Project } from '../package/project.js';
import { Image } from './image.js';

/**
 * `flotilla worker` imports this before it needs a cluster. It prints whether its flotilla-rpc is in the package of the
 * running command, and the name of its own dependency if it has one.
 */
const SERVICES = `
  import { realpathSync } from 'node:fs';
  import { dirname } from 'node:path';
  import { fileURLToPath } from 'node:url';
  import 'flotilla-rpc';
  const [imported, command] = [fileURLToPath(import.meta.resolve('flotilla-rpc')), realpathSync(process.argv[1])];
  const own = await import('own').then(({ name }) => name, () => 'none');
  console.log(dirname(imported) === dirname(command), imported.includes('/app/') ? 'app' : 'image', own);
  process.exit(0);`;
const WORKER = 'flotilla worker --listen 127.0.0.1:0 --join 127.0.0.1:1 --service /app/services.js';

describe('the Docker image', () => {
  let image: Image;
  let project: Project;

  before(async () => {
    image = await Image.ofFlotilla({ withAddon: false });
    await image.run('flotilla certs init');
    project = new Project();
    project.write('services.js', SERVICES);
    const own = new Project();
    own.write('package.json', JSON.stringify({ name: 'own', version: '1.0.0', type: 'module' }));
    own.write('index.js', "export const name = 'own';");
    await own.run('npm', 'pack', '--pack-destination', image.path('/app'));
  });

  it('has no development dependencies, and runs a cluster', async () => {
    expect(existsSync(image.path('/usr/local/lib/node_modules/flotilla-rpc/node_modules/mocha'))).to.equal(false);
    const reply = await new Project().upAndCall([image.path('/usr/local/bin/flotilla')]);
    expect(reply).to.equal('{"counts":{"a":2,"b":1},"total":3}\n');
  });

  it('lets services in /app import the package that the command runs, also after `npm install` there', async () => {
    writeFileSync(image.path('/app/services.js'), SERVICES);
    expect(await image.run(WORKER)).to.equal('true image none\n');
    await image.run('cd /app && npm install own-1.0.0.tgz');
    expect(await image.run(WORKER)).to.equal('true image own\n');
  });

  it("takes an application's services and dependencies with the example's Dockerfile", async () => {
    for (const file of ['package.json', 'package-lock.json'])
      cpSync(image.path(`/app/${file}`), join(project.folder, file));
    await image.run('rm -r /app/node_modules /app/services.js');
    await image.replay(readProjectFile('examples/docker/Dockerfile'), project.folder);
    expect(await image.run(`${WORKER} --certs /data/certs`)).to.equal('true image own\n');
  });

  it('runs the command of an application that installs its own copy of the package', async () => {
    const tarball = await image.run(
      'cd /app && npm pack --silent --ignore-scripts /usr/local/lib/node_modules/flotilla-rpc',
    );
    await image.run(`cd /app && npm install ./${tarball.trim()}`);
    expect(await image.run(`${WORKER} --certs /data/certs`)).to.equal('true app own\n');
  });
});
