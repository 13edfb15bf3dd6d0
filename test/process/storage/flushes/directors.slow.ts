import { mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { freePorts } from '../../../../src/cli/supervise/free-ports.js';
import { DevelopmentCa } from '../../../../src/entries/certs.js';
import type { DirectorOptions } from '../../../../src/index.js';
import { segmentsAmong } from '../../../../src/storage/disk/log/spare-segment.js';
import { parseSnapshotName } from '../../../../src/storage/disk/snapshots/format.js';
import { LogRecovery } from '../../../../src/storage/wal/recovery.js';
import { systemCrc32 } from '../../../../src/system/index.js';
import { Sandbox, type Started } from '../../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../../cli/timeouts.js';
import type { Acknowledgement } from './director-process.js';
import { requireStrace, slowDisk, straceTo } from './strace.js';
import { type Image, TracedDisk } from './traced-disk.js';

describe('the system calls of real directors', () => {
  const sandbox = new Sandbox({});
  before(function () {
    requireStrace(this);
    sandbox.main = fileURLToPath(new URL('./director-process.js', import.meta.url));
  });
  after(() => sandbox.clean());

  it('flush votes, entries, snapshots and their names before anything that depends on them', async () => {
    const [d1, d2, d3] = await prepareDirectors(sandbox);
    const seen = new Set<string>();
    // d2 is the last leader. With the slowest disk, it has its follower's acknowledgement before its own write is durable.
    await Promise.all([d1.start(10), d2.start(40), d3.start(10)]);
    // Keys are written only while two directors run. The majority then includes the disk of the one that acknowledges.
    await d3.stop(seen);
    for (let round = 0; round < 16; round += 1) await Promise.all([d1.put(), d2.put()]);
    // The log that d3 lacks has been compacted, so it needs a snapshot.
    await d1.stop(seen);
    await d3.start(10);
    for (const director of [d3, d2, d3, d2, d2, d2]) await director.put();
    await Promise.all([d2.stop(seen), d3.stop(seen)]);

    expect([...seen]).to.include.members([
      ...['voteRequest', 'voteReply', 'appendAccept', 'put'],
      ...['node.json.tmp', 'resumption.json.tmp', 'spare.tmp', 'recycled-N.tmp', 'N.wal', 'N-N.tmp', 'N-N.part'],
    ]);
  });
});

async function prepareDirectors(sandbox: Sandbox): Promise<[TracedDirector, TracedDirector, TracedDirector]> {
  const ca = await DevelopmentCa.ephemeral();
  const ports = await freePorts('127.0.0.1', 3);
  const peers = Object.fromEntries(ports.map((port, at) => [`d${at + 1}`, `127.0.0.1:${port}`]));
  const raft = {
    ...FAILOVER_TIMEOUTS.raft,
    persistence: { segmentBytes: 64 * 1024 },
    snapshot: { logBytes: 64 * 1024, keepEntries: 0 },
  };
  const prepare = async (id: string) => {
    const { certPem, keyPem } = await ca.issue({ role: 'director', id });
    const tls = { ca: ca.certPem, cert: certPem, key: keyPem };
    return new TracedDirector(sandbox, { ...FAILOVER_TIMEOUTS, id, listen: peers[id] ?? '', peers, tls, raft });
  };
  return await Promise.all([prepare('d1'), prepare('d2'), prepare('d3')]);
}

class TracedDirector {
  private readonly sandbox: Sandbox;
  private readonly options: DirectorOptions;
  private readonly trace: string;
  private readonly disk: TracedDisk;
  /** Those of all its processes. */
  private readonly acknowledgements: Acknowledgement[] = [];
  private process!: Started;
  private puts = 0;

  constructor(sandbox: Sandbox, options: DirectorOptions) {
    const root = join(sandbox.dir, String(options.id));
    mkdirSync(root);
    this.sandbox = sandbox;
    this.options = { ...options, dataDir: join(root, 'data') };
    this.trace = `${root}.trace`;
    this.disk = new TracedDisk(root, sandbox.dir);
  }

  async start(diskDelayMs: number): Promise<void> {
    this.sandbox.prefix = straceTo(this.trace, slowDisk(diskDelayMs));
    this.process = this.sandbox.start([JSON.stringify(this.options)]);
    await this.process.sees(/^ready$/m);
  }

  async put(): Promise<void> {
    this.puts += 1;
    this.process.child.stdin.write(`${this.puts}\n`);
    await this.process.sees(new RegExp(`"line":"${this.puts}"`));
  }

  /**
   * Stops the process, and checks that a power failure at any moment would have left all that it had acknowledged by then.
   *
   * @param seen receives the types of its acknowledgements and the kinds of its files
   */
  async stop(seen: Set<string>): Promise<void> {
    this.process.child.stdin.end();
    const { code, stderr } = await this.process.ended;
    expect(code, stderr).to.equal(0);
    const check = () => {
      for (const image of this.disk.images()) {
        for (const path of image.keys()) seen.add(basename(path).replaceAll(/\d+/g, 'N'));
        expectRemembered(image, this.acknowledgements);
      }
    };
    const onOutput = (text: string) => {
      for (const line of text.match(/^\{"type".*$/gm) ?? []) this.acknowledgements.push(JSON.parse(line));
      check();
    };
    this.disk.replay(this.trace, { onOutput, onChange: check });
    for (const { type } of this.acknowledgements) seen.add(type);
  }
}

function expectRemembered(image: Image, acknowledgements: readonly Acknowledgement[]): void {
  const state = recover(image);
  const fail = (what: string) =>
    expect.fail(`a power failure ${what}: it leaves ${JSON.stringify(state)} in ${[...image.keys()].join(' ')}`);
  if (state.logBase > state.snapshotIndex) fail('leaves a gap between the snapshot and the log');
  const lost = acknowledgements.find((each) => !remembers(state, each));
  if (lost !== undefined) fail(`loses ${JSON.stringify(lost)}`);
}

function remembers(state: RecoveredState, acknowledgement: Acknowledgement): boolean {
  if (!state.isMember) return false;
  if (acknowledgement.type === 'put') return state.lastIndex >= acknowledgement.index;
  // A later term replaces the vote, and may replace entries that were not committed.
  if (state.term !== acknowledgement.term) return state.term > acknowledgement.term;
  if (acknowledgement.type === 'appendAccept') return state.lastIndex >= acknowledgement.index;
  return state.vote === acknowledgement.vote;
}

type RecoveredState = ReturnType<typeof recover>;

/** What a director would start from. The names of snapshots suffice, because `TracedDisk` checks every renamed file. */
function recover(image: Image) {
  const namesIn = (folder: string) =>
    [...image.keys()].filter((path) => path.startsWith(folder)).map((path) => basename(path));
  const recovery = new LogRecovery(0, systemCrc32);
  for (const { name, sequence } of segmentsAmong(namesIn(LOG))) {
    recovery.addSegment(name, sequence, image.get(LOG + name)!);
  }
  const { hardState, base, entries } = recovery.finish().stored;
  const snapshotIndex = Math.max(0, ...namesIn(SNAPSHOTS).map((name) => parseSnapshotName(name, 'snap')?.index ?? 0));
  const record = JSON.parse(image.get('data/node.json')?.toString() ?? '{}');
  return {
    isMember: record.cluster?.members[0] !== undefined,
    term: hardState?.term ?? 0,
    vote: hardState?.vote,
    snapshotIndex,
    logBase: base,
    lastIndex: Math.max(snapshotIndex, base + entries.length),
  };
}

const LOG = 'data/groups/0/log/';
const SNAPSHOTS = 'data/groups/0/snapshots/';
