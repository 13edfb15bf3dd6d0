import { rmSync } from 'node:fs';
import { expect } from 'chai';
import { Directors, SteadyWriter } from './directors.js';
import { Sandbox, until } from './flotilla.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

const IDS = ['d1', 'd2', 'd3'];

describe('three directors of which two lose their machines under load', () => {
  let directors: Directors;

  before(async () => {
    directors = await Directors.prepare(IDS, new Sandbox(PRODUCTION_TIMEOUTS));
    await Promise.all(IDS.map((id) => directors.start(id, ...directors.peers())));
  });

  after(async () => await directors.close());

  it('are a writable cluster again after `flotilla recover`, with leases, revisions and worker', async () => {
    const worker = directors.sandbox.start([
      ...[
        'worker',
        '--id',
        'w1',
        '--listen',
        '127.0.0.1:0',
        '--join',
        IDS.map((id) => directors.address(id)).join(','),
      ],
    ]);
    await worker.sees(/^flotilla: ready role=worker/m);
    const { metadata } = await directors.client();
    const lease = await metadata.lease(60_000);
    await metadata.put('leased', 'value', { lease });
    const { revision } = await metadata.put('plain', 'value');
    // A follower could lag behind the other two by any number of writes.
    await directors.output(['member', 'transfer', 'd1']);
    const writer = new SteadyWriter(metadata);
    await writer.writes(200);

    await Promise.all(['d2', 'd3'].map((id) => directors.kill(id)));
    for (const id of ['d2', 'd3']) rmSync(directors.data(id), { recursive: true });
    expect((await directors.sandbox.run(['recover', '--data', directors.data('d1')])).stderr).to.include(
      'DATA_DIR_LOCKED',
    );
    await directors.kill('d1');
    const recovered = await directors.sandbox.run(['recover', '--data', directors.data('d1')]);
    expect(recovered).to.deep.include({ code: 0, stderr: '' });
    expect(recovered.stdout).to.match(/^director d1 is the only voter of the new cluster [0-9a-f]{32}/);
    expect(recovered.stdout).to.match(/last entry \d+ of term \d+/);
    await directors.start('d1', ...directors.peers());

    // The client, the writer and the worker continue without reconfiguration. The client gives up its lease.
    await writer.writes(50);
    expect(await metadata.get('plain')).to.include({ modRevision: revision });
    expect(lease.isHeld).to.equal(false);
    await until(async () => (await metadata.get('leased')) === undefined);
    await until(async () => (await directors.run(['call', 'text.count', '{"text":"a b"}'], ['d1'])).code === 0);
    // Writes that were acknowledged just before the end may be missing: d1 may not have received them.
    expect((await writer.missing()).length).to.be.at.most(5);

    expect(await directors.output(['member', 'add', 'd2'], ['d1'])).to.include('d2');
    await directors.start('d2', '--join', directors.address('d1'));
    expect((await metadata.put('after', 'x')).revision).to.be.greaterThan(revision);
    await worker.signal('SIGTERM');
  });

  it('export their keys as JSON lines, which another cluster imports', async () => {
    const binary = Buffer.from([0, 255, 10]);
    const { metadata } = await directors.client();
    await metadata.put('t/text', 'line 1\nline 2');
    await metadata.put('t/bytes', binary);
    const lines = await directors.output(['kv', 'export', 't/'], ['d1']);
    expect(lines).to.equal('{"key":"t/bytes","base64":"AP8K"}\n{"key":"t/text","value":"line 1\\nline 2"}\n');
    await metadata.delete({ prefix: 't/' });
    expect((await directors.run(['kv', 'import', '-'], ['d1'], lines)).stdout).to.match(/^imported 2 keys; revision/);
    expect(Buffer.from((await metadata.get('t/bytes'))?.value ?? [])).to.deep.equal(binary);
  });
});
