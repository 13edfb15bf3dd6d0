import { mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';
import { PUBLIC_API, Sandbox } from './flotilla.js';

const MISTAKE_IN_LINE_3 = "const shop = {\n  price: 3\n  currency: 'EUR',\n};";
const INSTALL_TSX = 'npm install --save-dev tsx';

describe('a module that does not load', () => {
  const sandbox = new Sandbox();
  const at = (location: string) => `(at ${join(realpathSync(sandbox.dir), location)})`;
  let director: string;

  async function failureOf(...args: string[]): Promise<string> {
    const { code, stderr } = await sandbox.run(args, { env: { NODE_NO_WARNINGS: '1' } });
    expect(code, stderr).to.equal(1);
    expect(stderr).to.match(/^flotilla: .*\n$/);
    return stderr;
  }

  function serve(name: string, source: string): Promise<string> {
    const service = sandbox.file(name, source);
    return failureOf(
      'worker',
      '--listen',
      '127.0.0.1:0',
      '--join',
      director,
      '--service',
      service,
      '--log-level',
      'error',
    );
  }

  before(async () => {
    for (const extension of ['mjs', 'cjs', 'mts']) sandbox.file(`my prices.${extension}`, MISTAKE_IN_LINE_3);
    await sandbox.run(['certs', 'init']);
    const started = sandbox.start('director --id d1 --listen 127.0.0.1:0 --data data'.split(' '));
    director = (await started.sees(/ready .* address=(\S+)/))[1]!;
  });

  after(() => sandbox.clean());

  for (const [name, source, location] of [
    ['own.mjs', MISTAKE_IN_LINE_3, 'own.mjs:3'],
    ['static.mjs', "import './my prices.mjs';", 'my prices.mjs:3'],
    ['dynamic.mjs', "await import('./my prices.mjs');", 'my prices.mjs:3'],
    ['mixed.mjs', "import './my prices.cjs';", 'my prices.cjs:3'],
    ['required.cjs', "require('./my prices.cjs');", 'my prices.cjs:3'],
    ['missing-export.mjs', "\nimport { price } from 'node:fs';", 'missing-export.mjs:2'],
    ['parses.mjs', "\nJSON.parse('x');", 'parses.mjs:2'],
  ] as const) {
    it(`is reported at ${location} for --service ${name}`, async () => {
      expect(await serve(name, source)).to.include(at(location));
    });
  }

  for (const pool of ['inThreads', 'inProcesses']) {
    for (const extension of ['mjs', 'cjs']) {
      it(`is reported with its line if only ${pool} imports the .${extension} file`, async () => {
        sandbox.file('handlers.mjs', `import './my prices.${extension}';`);
        const source = `import { defineService, ${pool}, unary } from '${PUBLIC_API}';
          export const shop = ${pool}(defineService('shop', { price: unary() }), new URL('handlers.mjs', import.meta.url));`;
        const location = at(`my prices.${extension}:3`);
        expect(await serve('pool.mjs', source)).to.include(location);
        expect(await failureOf('access', 'needs', 'pool.mjs')).to.include(location);
      });
    }
  }

  it("is reported with its line for the gateway's --options", async () => {
    const args = ['gateway', '--listen', '127.0.0.1:0', '--connect', director, '--options', 'options.mjs'];
    for (const file of ['my prices.mjs', 'my prices.cjs']) {
      sandbox.file('options.mjs', `import './${file}';`);
      expect(await failureOf(...args)).to.include(at(`${file}:3`));
    }
  });

  it('is reported with its line by tsx', async () => {
    mkdirSync(join(sandbox.dir, 'compiled/node_modules'), { recursive: true });
    symlinkSync(join(PROJECT_ROOT, 'node_modules/tsx'), join(sandbox.dir, 'compiled/node_modules/tsx'));
    sandbox.file('compiled/prices.ts', MISTAKE_IN_LINE_3);
    const failure = await serve('compiled/app.ts', "import './prices.js';");
    expect(failure).to.include('prices.ts:3').and.not.include(INSTALL_TSX);
  });

  it('asks for tsx for valid TypeScript that Node.js cannot run', async () => {
    sandbox.file('valid.ts', '');
    for (const source of ['enum Size { Small }', '@Object.seal class Shop {}', "import './valid';"]) {
      expect(await serve('app.mts', source)).to.include(INSTALL_TSX);
    }
  });

  for (const [source, expected] of [
    ["import './my prices.mts';", 'my prices.mts:3'],
    ["import './my prices.mjs';", 'my prices.mjs:3'],
    ["import './absent.js';", 'absent.js'],
    ["import { PathLike } from 'node:fs';", '`import type`'],
    ["JSON.parse('x');", 'app.mts:1'],
  ] as const) {
    it(`does not ask for tsx where it would not help: ${source}`, async () => {
      expect(await serve('app.mts', source))
        .to.include(expected)
        .and.not.include(INSTALL_TSX);
    });
  }
});
