import { spawnSync } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';

/** The end of a compiled file's name, a text in it, and its replacement. */
const EDITS: readonly (readonly [file: string, from: string, to: string])[] = [
  ['src/index.d.ts', 'type WorkerCounters,', ''],
  ['worker/worker.d.ts', 'get registered(): boolean;', 'get isRegistered(): boolean;'],
  ['.d.ts', 'readonly client: ContextClient;', ''],
  ['.js', "'registry_watchers'", "'registry_followers'"],
  ['.js', "case '/healthz':", ''],
  ['.js', '--operators <', '--admins <'],
  ['.js', 'FILTER_INVALID', 'FILTER_WRONG'],
  ['.js', 'keepCount', 'keptCount'],
  ['.d.ts', 'readonly isLastAttempt: boolean;', 'readonly isLastAttempt: boolean; readonly queue: string;'],
  ['config/schema/calls.js', '8_192', '8_000'],
  ['config/presets.js', "ttlMs: '6s'", "ttlMs: '7s'"],
  ['actors/implement-actor.js', 'idleMs: [60_000', 'idleMs: [50_000'],
  ['commands/up.js', '127.0.0.1:7401', '127.0.0.1:7402'],
];

describe('the public API check, on a build with missing and changed parts', () => {
  let run: { readonly status: number | null; readonly stderr: string };
  before(function () {
    this.timeout(600_000);
    const root = temporaryDirectory();
    cpSync(join(PROJECT_ROOT, 'dist/src'), join(root, 'dist/src'), { recursive: true });
    cpSync(join(PROJECT_ROOT, 'package.json'), join(root, 'package.json'));
    symlinkSync(join(PROJECT_ROOT, 'node_modules'), join(root, 'node_modules'), 'junction');
    const files = readdirSync(join(root, 'dist'), { recursive: true, encoding: 'utf8' });
    for (const [end, from, to] of EDITS) {
      const paths = files.filter((file) => file.endsWith(join(end))).map((file) => join(root, 'dist', file));
      const edited = paths.filter((path) => readFileSync(path, 'utf8').includes(from));
      expect(edited, `files with ${from}`).to.not.deep.equal([]);
      for (const path of edited) writeFileSync(path, readFileSync(path, 'utf8').replaceAll(from, to));
    }
    const args = [join(PROJECT_ROOT, 'scripts/surface/main.mjs'), '--root', root];
    run = spawnSync(process.execPath, args, { encoding: 'utf8' });
  });

  for (const finding of [
    'breaks 0.1.0: export index.WorkerCounters is gone',
    'breaks 0.1.0: member index.Worker.registered is gone',
    'breaks 0.2.0: member index.CallContext.client is gone',
    'breaks 0.1.0: metric director flotilla_registry_watchers is gone',
    'breaks 0.1.0: route director /healthz is gone',
    'breaks 0.1.0: flag flotilla director --operators is gone',
    'breaks 0.1.0: reason FILTER_INVALID is gone',
    'breaks 0.2.0: option backup.keepCount is gone',
    'breaks 0.5.0: member jobs.CurrentJob.queue is missing from existing mocks: make it optional',
    'breaks 0.5.0: default of worker rpc.concurrentCallsMax has changed from 8192 to 8000: restore it',
    'breaks 0.5.0: default of preset cloud lease.ttlMs has changed from 6000 to 7000',
    'breaks 0.5.0: default of actor idleMs has changed from 60000 to 50000',
    'breaks 0.5.0: default of flotilla up --listen has changed',
    'lacks the current defaults',
    'lacks member index.Worker.isRegistered',
    'lacks metric director flotilla_registry_followers',
  ]) {
    it(`fails with "${finding}"`, () => {
      expect(run.stderr).to.include(finding);
      expect(run.status).to.equal(1);
    });
  }
});

describe('the report of a released version', () => {
  it('cannot be overwritten', () => {
    const root = temporaryDirectory();
    writeFileSync(join(root, 'package.json'), JSON.stringify({ version: '0.1.0' }));
    const args = [join(PROJECT_ROOT, 'scripts/surface/main.mjs'), '--root', root, '--write'];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    expect(stderr).to.include('0.1.0 is released');
    expect(status).to.equal(2);
  });
});
