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
});
