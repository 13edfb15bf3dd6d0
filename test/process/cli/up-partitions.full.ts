import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { Sandbox } from './flotilla.js';

const MODULE = new URL('../../integration/partitions/shelves.js', import.meta.url);

describe('flotilla up with a partitioned service', () => {
  let sandbox: Sandbox;
  let env: Record<string, string>;
  const flotilla = (...words: string[]) => sandbox.run(words, { env });
  const status = async (...flags: string[]) => JSON.parse((await flotilla('status', '--json', ...flags)).stdout);

  before(async () => {
    sandbox = new Sandbox();
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '2', '--service', fileURLToPath(MODULE)]);
    env = { FLOTILLA_CONNECT: (await up.sees(/ready role=cluster id=local address=(\S+)/))[1] ?? '' };
  });
  after(() => sandbox.clean());

  it('grants the permissions that `access needs` lists', async () => {
    const { stdout, stderr } = await flotilla('call', 'front.all', '--json');
    expect(JSON.parse(stdout), stderr).to.deep.equal([0, 1, 2, 3]);
    const needs = await sandbox.run(['access', 'needs', fileURLToPath(MODULE)]);
    for (const verb of ['read', 'write', 'watch'])
      expect(needs.stdout, needs.stderr).to.include(`${verb}:flotilla/partitions/shelves/*`);
  });

  it('has its owners in `status`', async () => {
    let text = '';
    while (!/^shelves +4 +0 +0 +\S+ \(2\), \S+ \(2\)$/m.test(text)) text = (await flotilla('status')).stdout;
    expect(text).to.match(/^SERVICE +PARTITIONS +OPENING +NO OWNER +OWNERS$/m);
    const [{ owners, problems }] = (await status()).partitions;
    expect(owners.flatMap(({ partitions }: { partitions: number[] }) => partitions)).to.have.members([0, 1, 2, 3]);
    expect(problems).to.deep.equal([]);
  });

  it('leaves the rest of `status` to a caller that may not read the keys', async () => {
    const limited = await status('--as', 'client');
    expect(limited).to.deep.include({ warnings: [], workers: { active: 2, draining: 0 } });
    expect(limited).to.not.have.property('partitions');
  });

  it('tells `call` and `loadtest` that they name no partition, and serves a load script', async () => {
    for (const command of ['call', 'loadtest']) {
      const { code, stderr } = await flotilla(command, 'shelves.number');
      expect(code).to.equal(1);
      expect(stderr).to.include('shelves.number belongs to a partition: call it through at() or all()');
    }
    const script = sandbox.file(
      'load.mjs',
      `import { Shelves } from '${MODULE}';
      export default (client, { iteration }) => Shelves.at(client, { key: String(iteration) }).number(null);`,
    );
    const { code, stdout, stderr } = await flotilla('loadtest', '--script', script, '--calls', '20');
    expect(code, stderr).to.equal(0);
    expect(stdout).to.match(/^shelves\.number +20 /m);
  });

  it('has its count in an export, whose import `status` and `doctor` report until a worker serves it', async () => {
    const { stdout } = await flotilla('kv', 'export');
    const lines = stdout.split('\n').filter((line) => line.includes('flotilla/partitions/'));
    expect(lines.map((line) => JSON.parse(line).key)).to.deep.equal(['flotilla/partitions/shelves/count']);
    await flotilla('kv', 'import', sandbox.file('count.jsonl', lines[0]!.replace('shelves', 'copy')));
    const problem = 'no worker takes 4 of the 4 partitions of copy';
    expect((await flotilla('status')).stdout)
      .to.include(`DEGRADED: ${problem}`)
      .and.match(/^copy +4 +0 +4 +-$/m);
    expect((await flotilla('doctor')).stdout).to.include(problem);
  });

  it("prints a failing open's error as text", async () => {
    const keys = {
      count: { count: 1 },
      'owners/members/0': { worker: 'w9' },
      'owners/states/0/0': { worker: 'w9', state: 'failed', error: 'full\n\u001b[2Jdisk' },
    };
    const lines = Object.entries(keys).map(([key, fields]) =>
      JSON.stringify({ key: `flotilla/partitions/sick/${key}`, value: JSON.stringify({ format: 1, ...fields }) }),
    );
    await flotilla('kv', 'import', sandbox.file('sick.jsonl', lines.join('\n')));
    expect((await flotilla('status')).stdout).to.include(
      'DEGRADED: worker w9 cannot open partition 0 of sick (full\\n\\u001b[2Jdisk)',
    );
  });
});
