import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { Cluster, clientStream, defineService, implement, silentLogger } from '../../../src/index.js';
import { codeBlocksIn } from '../../process/examples/reader.js';
import { temporaryDirectory } from '../../support/certs.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { failureOf } from '../rpc/world.js';

const Files = defineService('files', { store: clientStream<Uint8Array, string>() });

describe("the guide's upload from a child process", () => {
  let cluster: Cluster;
  let stored: string[];

  before(async () => {
    const files = implement(Files, {
      async store(chunks) {
        stored.push(Buffer.concat(await Array.fromAsync(chunks)).toString());
        return 'stored';
      },
    });
    cluster = await Cluster.local({ workers: 1, services: [files], logger: silentLogger });
  });
  beforeEach(() => {
    stored = [];
  });
  after(() => cluster.close());

  /** Runs the sample with a shell script as its program, or without a program. */
  async function upload(script?: string): Promise<string> {
    const program = join(temporaryDirectory(), 'export-rows');
    if (script !== undefined) writeFileSync(program, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    const blocks = codeBlocksIn(readProjectFile('book/src/guide/uploads.md'));
    const sample = blocks.find(({ text }) => text.includes('exportRows'))!.text.replace('./export-rows', program);
    writeFileSync(`${program}.mjs`, `import { spawn } from 'node:child_process';\nexport ${sample}`);
    const client = await cluster.client();
    const { exportRows } = await import(pathToFileURL(`${program}.mjs`).href);
    return await client.service(Files).store(exportRows());
  }

  it('stores the output of a program that succeeds', async () => {
    expect(await upload('echo 1,Ann')).to.equal('stored');
    expect(stored).to.deep.equal(['id,name\n1,Ann\n']);
  });

  for (const [what, script, cause] of [
    ['exits with an error', 'echo 1,Ann; exit 3', '3'],
    ['is killed', 'echo 1,Ann; kill -KILL $$', 'SIGKILL'],
    ['does not exist', undefined, 'ENOENT'],
  ] as const) {
    it(`stores nothing if the program ${what}`, async () => {
      expect((await failureOf(upload(script))).message).to.match(new RegExp(`export-rows failed: .*${cause}`));
      expect(stored).to.deep.equal([]);
    });
  }
});
