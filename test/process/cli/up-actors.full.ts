import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { Sandbox } from './flotilla.js';

describe('flotilla up with an actor type', () => {
  let sandbox: Sandbox;

  beforeEach(() => {
    sandbox = new Sandbox();
  });

  afterEach(async () => {
    await sandbox.clean();
  });

  it('grants its permissions, flotilla call reaches the owner of a key, and flotilla actors shows it', async () => {
    const module = fileURLToPath(new URL('../../../examples/actors/cart.js', import.meta.url));
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '2', '--service', module]);
    const env = { FLOTILLA_CONNECT: (await up.sees(/ready role=cluster id=local address=(\S+)/))[1] ?? '' };
    for (const count of [1, 2]) {
      const { code, stdout, stderr } = await sandbox.run(['call', 'cart.add', '{"key":"a","input":"tea"}'], { env });
      expect({ code, stdout }, stderr).to.deep.equal({ code: 0, stdout: `${count}\n` });
    }
    const actors = (...words: string[]) => sandbox.run(['actors', ...words], { env });
    const [all, one, unknown] = await Promise.all([actors(), actors('cart', 'a'), actors('carts', '--json')]);
    expect(all.stdout).to.match(/^cart .* 128 +1$/m);
    expect(all.stdout.match(/^cart +1 /gm), 'rows with the stored actors').to.have.lengthOf(1);
    expect(one.stdout).to.include('version 1').and.include("[ 'tea', 'tea' ]");
    expect(unknown.code).to.equal(1);
  });

  it('applies the compatibility of its configuration file to the module and to the permissions of workers', async () => {
    const urlOf = (path: string) => new URL(`../../../${path}`, import.meta.url);
    const module = join(sandbox.dir, 'old.mjs');
    writeFileSync(
      module,
      `import { schedule } from '${urlOf('src/schedule/index.js')}';
      export * from '${urlOf('examples/actors/cart.js')}';
      export const hourly = schedule('hourly', { cron: '0 12 * * ? *' }, () => {});`,
    );
    writeFileSync(join(sandbox.dir, 'old.toml'), 'compatibility = "0.3"\npreset = "cloud"\n');
    const flags = ['--workers', '1', '--service', module, '--config', 'old.toml'];
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', ...flags]);
    const env = { FLOTILLA_CONNECT: (await up.sees(/ready role=cluster id=local address=(\S+)/))[1] ?? '' };
    const { stdout } = await sandbox.run(['access', 'show'], { env });
    expect(/^worker:.*$/m.exec(stdout)?.[0], stdout)
      .to.include('call:cart.*')
      .and.not.include('call:*');
  });
});
