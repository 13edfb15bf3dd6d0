import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { Reaper } from '../../../src/worker/threads/reaper.js';
import { temporaryDirectory } from '../../support/certs.js';

describe('a reaper that cannot start', () => {
  const { execPath } = process;
  const folder = temporaryDirectory();
  let reaper: Reaper;

  function script(commands: string): string {
    const path = join(folder, 'node');
    writeFileSync(path, `#!/bin/sh\n${commands}\n`, { mode: 0o755 });
    return path;
  }

  /** The fields of the first warning, when `program` stands in for Node.js. */
  function warningWith(program: string): Promise<object> {
    process.execPath = program;
    return new Promise((warn) => {
      reaper = new Reaper({ ...silentLogger, warn });
      reaper.add(IMPOSSIBLE_PID, 'none');
    });
  }

  afterEach(() => {
    reaper.close();
    process.execPath = execPath;
  });

  it('is logged with its exit code and output', async () => {
    expect(await warningWith(script('echo no module >&2; exit 3'))).to.deep.equal({ cause: 'exit code 3: no module' });
  });

  it('is logged instead of restarted endlessly if it crashes', async () => {
    expect(await warningWith(script('ulimit -c 0; kill -ABRT $$'))).to.deep.equal({ cause: 'SIGABRT' });
  });

  it('is logged whether Node.js emits or throws the error', async () => {
    expect(await warningWith(join(folder, 'absent')))
      .to.have.property('cause')
      .that.includes('ENOENT');
    expect(await warningWith(join(script(''), 'below-a-file')))
      .to.have.property('cause')
      .that.includes('ENOTDIR');
  });
});

const IMPOSSIBLE_PID = 2 ** 30;
