import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';
import { Sandbox } from '../cli/flotilla.js';

const DIRECTORS: Readonly<Record<string, number>> = {
  'single-node.toml': 1,
  'cloud-three.toml': 3,
  'durable-five.toml': 5,
};

describe('the deployments', () => {
  let sandbox: Sandbox;
  beforeEach(() => {
    sandbox = new Sandbox();
  });
  afterEach(() => sandbox.clean());

  it('are all tested', () => {
    expect(readdirSync(join(PROJECT_ROOT, 'examples/deployments')).sort()).to.deep.equal(Object.keys(DIRECTORS).sort());
  });

  for (const [name, directors] of Object.entries(DIRECTORS)) {
    it(`${name} starts, keeps a write, and serves a call`, async () => {
      const config = sandbox.file(name, readFileSync(join(PROJECT_ROOT, 'examples/deployments', name), 'utf8'));
      const count = ['--directors', String(directors), '--workers', '1'];
      const up = sandbox.start(['up', ...count, '--listen', '127.0.0.1:0', '--config', config]);
      const [, address = ''] = await up.sees(/^flotilla: ready role=cluster id=local address=(\S+) /m);
      const env = { FLOTILLA_CONNECT: address };
      expect(await sandbox.run(['kv', 'put', 'key', 'value'], { env })).to.include({ code: 0 });
      expect(await sandbox.run(['kv', 'get', 'key'], { env })).to.include({ code: 0, stdout: 'value\n' });
      const call = await sandbox.run(['call', 'text.count', '{"text":"a b a"}', '--json'], { env });
      expect(call.stdout, call.stderr).to.equal('{"counts":{"a":2,"b":1},"total":3}\n');
    });
  }
});
