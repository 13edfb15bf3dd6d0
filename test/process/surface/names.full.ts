import { expect } from 'chai';
import { PACKAGE_VERSION } from '../../../src/base/version.js';
import { LATEST_RELEASE } from '../../compat/releases.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { ProjectCopy } from './project-copy.js';

const SCRIPT = 'scripts/surface/main.mjs';
const BASELINE = 'test/compat/surface.txt';
const SECTION = PACKAGE_VERSION === LATEST_RELEASE ? 'Unreleased' : PACKAGE_VERSION;

/** The end of a compiled file's path, a text in it, and its replacement. */
const RENAMES: readonly (readonly [end: string, from: string, to: string])[] = [
  ['src/index.d.ts', 'type WorkerCounters,', ''],
  ['worker/worker.d.ts', 'get registered(): boolean;', 'get isRegistered(): boolean;'],
  ['.js', 'keepMs', 'keptMs'],
  ['.js', "'roundRobin'", "'rotating'"],
  ['.js', 'FILTER_INVALID', 'FILTER_WRONG'],
  ['.js', "name: 'demote'", "name: 'downgrade'"],
  ['.js', '--operators <', '--admins <'],
  ['.js', 'FLOTILLA_ADDON_DIR', 'FLOTILLA_ADDONS'],
  ['.js', "case '/healthz':", ''],
  ['.js', "'raft_has_leader'", "'raft_knows_leader'"],
  ['.js', 'labels: { percentile', 'labels: { quantile: percentile'],
];

const FINDINGS = [
  'commands of flotilla member: demote',
  'environment variables: FLOTILLA_ADDON_DIR',
  'error reasons: FILTER_INVALID',
  'exports of flotilla-rpc: WorkerCounters',
  'flags of flotilla director: --operators',
  'labels of flotilla_event_loop_delay_seconds: percentile',
  'members of Worker: registered',
  'metrics of director: flotilla_raft_has_leader',
  'options: backup.keepMs',
  'routes of director: /healthz',
  'values of balancing.strategy: roundRobin',
];

const TABLE = `| Removed | Write instead |
|---|---|
| \`flotilla member demote\`, \`flotilla director --operators\`, \`FLOTILLA_ADDON_DIR\`, \`GET /healthz\` | |
| \`WorkerCounters\`, \`worker.registered\`, \`FILTER_INVALID\`, \`backup.keepMs\`, \`strategy: 'roundRobin'\` | |
| \`flotilla_raft_has_leader\`, the label \`percentile\` | |
`;

function projectCopy(): ProjectCopy {
  return new ProjectCopy('dist/src', 'dist/package.json', BASELINE);
}

function renamedBuild(): ProjectCopy {
  const project = projectCopy();
  for (const rename of RENAMES) project.replace(...rename);
  return project;
}

describe('npm run surface', () => {
  it('reports each kind of missing name, unless it is in the first column of the current table of removals', () => {
    const project = renamedBuild();
    const elsewhere = [
      `## 99.0.0\n\n${TABLE}`,
      `## ${LATEST_RELEASE}\n\n${TABLE}`,
      `## ${SECTION}\n`,
      TABLE.replace('Removed', 'Added'),
      TABLE.replaceAll('| `', '| `other` | `'),
    ];
    project.write('CHANGELOG.md', elsewhere.join('\n'));
    const { status, output } = project.run(SCRIPT);
    const missing = output.split('\n').flatMap((line) => {
      const [group, names = ''] = line.split(': ');
      return names.split(' ').map((name) => `${group}: ${name}`);
    });
    expect(missing, output).to.include.members(FINDINGS);
    expect(status).to.equal(1);
  });

  it('accepts the names that the changelog lists, and the flags of a listed command', () => {
    const project = renamedBuild();
    const [header] = readProjectFile(BASELINE).split('\n');
    project.write(BASELINE, [header, ...FINDINGS, 'flags of flotilla member demote: --json'].join('\n'));
    project.write('CHANGELOG.md', `## ${SECTION}\n\n${TABLE}`);
    const { status, output } = project.run(SCRIPT);
    expect(output, output).to.include(`all ${FINDINGS.length + 1} names`);
    expect(status).to.equal(0);
  });

  it('rejects the baseline of an older release', () => {
    const project = projectCopy();
    project.write(BASELINE, readProjectFile(BASELINE).replace(/\d+\.\d+\.\d+/, '0.1.0'));
    const { status, output } = project.run(SCRIPT);
    expect(output, output).to.include('run npm run surface -- --write');
    expect(status).to.equal(1);
  });
});
