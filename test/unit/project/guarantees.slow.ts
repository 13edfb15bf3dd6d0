import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { mayRetry } from '../../runner/retries.js';
import { INVARIANTS as FAMILY_INVARIANTS } from '../../sim/families/invariants.js';
import { INVARIANTS as PROGRAM_INVARIANTS } from '../../sim/programs/invariants.js';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';

/** A test that tries to break a guarantee: its file, a part of its full title, and the simulation's invariants that apply. */
type Citation = readonly [file: string, title: string, ...invariants: string[]];

/** A test in mocha's JSON report. */
interface DeclaredTest {
  readonly file: string;
  readonly fullTitle: string;
}

const PROGRAMS = 'test/sim/programs/programs.slow.ts';
const FAMILIES = 'test/sim/families/families.slow.ts';
const INVARIANTS_BY_FILE: Readonly<Record<string, readonly string[]>> = {
  [PROGRAMS]: PROGRAM_INVARIANTS.map(({ name }) => name),
  [FAMILIES]: Object.keys(FAMILY_INVARIANTS),
};

/** The tests of each guarantee, by its heading on the page. */
const TESTS: Readonly<Record<string, readonly Citation[]>> = {
  'A call runs at most once': [
    [PROGRAMS, 'keep every invariant in all episodes', 'at most once'],
    ['test/sim/cluster/at-most-once.test.ts', 'runs once if the error of an operation passes through'],
  ],
  'A successful call is complete': [
    [PROGRAMS, 'keep every invariant in all episodes', 'a successful call is complete'],
    ['test/integration/ownership/whole-inputs.test.ts', 'is not replaced by its rest in a retry'],
    ['test/process/workload/workload.slow.ts', 'delivers every kind of source completely'],
  ],
  'Every call ends': [
    ['test/sim/whole/whole.slow.ts', 'keeps its guarantees'],
    ['test/integration/rpc/interceptor-abort.test.ts', 'an abort during a client interceptor'],
    ['test/sim/cluster/call-endings.test.ts', 'matches the transcript for every event and kind of call'],
    ['test/sim/uploads/stalls.test.ts', 'fails when its sender or its handler stalls, and says which'],
  ],
  'Time alone fails no call': [
    [
      'test/process/workload/lifetimes.slow.ts',
      'loses no call while connections age, keys rotate and renewed certificates expire',
    ],
    ['test/integration/rpc/retirement.slow.ts', 'and closed after its last call'],
    ['test/sim/cluster/connection-age.test.ts', 'streams with resume spread over a new worker, and other streams stay'],
  ],
  'A slow reader delays only its own call': [
    ['test/process/workload/workload.slow.ts', 'mixed calls alongside paused readers'],
    ['test/integration/transport/quic/contract.slow.ts', 'more unread bytes than the window of the connection'],
  ],
  'Load closes no connection': [
    ['test/integration/transport/quic/contract.slow.ts', 'makes hundreds of concurrent writers wait'],
    ['test/integration/rpc/memory-limit.slow.ts', 'a node at its memory limit'],
    ['test/process/worker/small-heap.slow.ts', 'rejects further streams while loops hold their last message'],
    ['test/process/worker/small-heap.slow.ts', 'rejects some uploads whose handlers collect their messages'],
  ],
  'An orderly restart fails no call': [
    [PROGRAMS, 'keep every invariant in all episodes', 'an orderly drain fails no call'],
    ['test/sim/actors/invariants.slow.ts', 'fail no call while workers are replaced'],
    ['test/sim/cluster/drain-uploads.test.ts', 'survives a whole drain, also when it is queued or nested'],
    ['test/sim/actors/drain.test.ts', 'makes every kind of nested call'],
  ],
  'Calls need no director': [
    ['test/sim/whole/whole.slow.ts', 'keeps its guarantees'],
    ['test/sim/cluster/lapsed-workers.test.ts', 'answers every kind of call, although the registry does not list it'],
    ['test/sim/cluster/revocation.test.ts', 'calls continue in an outage of the directors'],
    ['test/sim/cluster/nested-timeouts.test.ts', 'needs no director'],
    ['test/sim/cluster/peer-rules.test.ts', 'keep serving while all directors are down'],
  ],
  'Nothing acknowledged is lost': [
    ['test/sim/raft/simulation.slow.ts', 'keep every safety property'],
    [
      'test/unit/storage/disk/log/disk-log-store.slow.ts',
      'loses nothing that was acknowledged to a crash at any moment',
    ],
    ['test/sim/jobs/invariants.full.ts', 'hold for seed'],
    [
      'test/process/storage/flushes/directors.slow.ts',
      'flush votes, entries, snapshots and their names before anything that depends on them',
    ],
    [
      'test/process/storage/flushes/node-file-system.slow.ts',
      'make new directories, names and bytes durable before they complete',
    ],
    ['test/unit/raft/core/scenarios.test.ts', 'an entry of an older term is not committed by counting copies'],
    ['test/sim/jobs/journal.test.ts', 'stores every job of a submit'],
  ],
  'The store is linearizable': [
    ['test/unit/metadata/client/write-order.test.ts', 'the writes of one client'],
    ['test/unit/metadata/client/lost-keys.test.ts', 'the holder of an exclusive key'],
    ['test/sim/whole/whole.slow.ts', 'keeps its guarantees'],
    ['test/unit/raft/core/scenarios.test.ts', 'is not confirmed by heartbeats from before the read'],
    ['test/unit/metadata/store/stale-reads.test.ts', 'a new leader that has not applied an acknowledged write yet'],
    ['test/unit/metadata/client/exactly-once.test.ts', 'are executed once, whatever happens'],
  ],
  'Data costs nobody a lease': [
    ['test/sim/cluster/slow-log.slow.ts', 'a cluster whose log is slow'],
    ['test/unit/metadata/store/lease-keeper.test.ts', 'leases at the leader'],
  ],
  'Revisions never go back': [
    ['test/sim/cluster/rising-revisions.test.ts', 'exceed all earlier ones, which count as compacted'],
    [
      'test/integration/director/recovered-cluster.slow.ts',
      'uses no revision again that the lost majority had used without it',
    ],
    ['test/sim/cluster/new-history-keys.test.ts', 'follows a restore, and the return to the original cluster'],
  ],
  "A job's result belongs to its input": [
    [FAMILIES, 'keep their guarantees', "a result is a function of the job's input"],
    ['test/sim/jobs/invariants.full.ts', 'hold for seed'],
    ['test/sim/jobs/child-ids.test.ts', 'a child whose id exists'],
    ['test/sim/jobs/id-rule.test.ts', 'conflicts with another input'],
    ['test/sim/jobs/unnamed-children.test.ts', 'a child without an id'],
    ['test/sim/jobs/faults.slow.ts', 'a running job'],
  ],
  'A late copy of a job request changes nothing': [
    ['test/sim/jobs/late-copies.slow.ts', 'a late copy of a job request changes nothing'],
    ['test/sim/jobs/invariants.full.ts', 'hold for seed'],
    ['test/integration/jobs/late-copies.slow.ts', 'the leader rejects a late copy of a job request'],
  ],
  'An actor has one writer': [
    ['test/sim/actors/invariants.slow.ts', 'are linearizable under kills, pauses, partitions and clock drift'],
    ['test/sim/actors/fencing.test.ts', 'lets a former owner neither save nor clear a state'],
    ['test/sim/actors/fencing.test.ts', 'loads the latest save through a director that lags behind'],
    ['test/sim/cluster/suspends.test.ts', 'answers no call from the former state of an actor'],
  ],
  'A partition has one owner': [
    ['test/sim/partitions/moves.test.ts', 'fail no call of any kind in a rolling deploy'],
    [
      'test/sim/partitions/faults.test.ts',
      'abort their signal and fail their running calls before another worker opens them',
    ],
  ],
  "An actor's state is its own": [
    ['test/sim/actors/isolation.test.ts', 'is changed only by its own saves and successful calls'],
    ['test/unit/actors/snapshot.test.ts', 'reads as the state does after a reload'],
  ],
  'A node stays in its cluster': [
    ['test/sim/cluster/own-cluster.test.ts', 'a node that reaches a director of another cluster'],
    ['test/sim/cluster/foreign-worker.test.ts', 'gets no calls if it is in another cluster'],
    ['test/sim/cluster/wiped-founder.slow.ts', 'fails before it serves anything'],
  ],
  'A snapshot does not delay heartbeats': [
    ['test/integration/raft/snapshot-isolation.test.ts', 'is overtaken by heartbeats and log entries'],
    ['test/integration/transport/quic/priorities.test.ts', 'let control overtake data, and data overtake bulk'],
    ['test/sim/bottleneck/heartbeats.slow.ts', 'are not delayed by'],
  ],
  'A reconnect resumes its session': [
    ['test/integration/director/resumption.slow.ts', 'resumes the connection of a client'],
    ['test/integration/director/resumption.slow.ts', 'resumes its connections to and from another director'],
    ['test/sim/cluster/resumption.test.ts', 'connections to a director after a partition'],
  ],
  'Gossip detects a dead worker and clears a live one': [
    ['test/integration/cluster/failure-detection.slow.ts', 'declares it dead after it was killed'],
    ['test/integration/cluster/failure-detection.slow.ts', 'clears it after a pause during which it was suspected'],
    ['test/sim/gossip/crash.slow.ts', 'is known dead by all'],
  ],
  'Equal ids do not mix up tenants': [
    ['test/integration/tenants/two-tenants.slow.ts', 'two tenants with the same ids'],
    ['test/sim/jobs/ownership.test.ts', "a client's job"],
    ['test/sim/jobs/ownership.test.ts', "a user's job"],
    ['test/sim/actors/own-keys.test.ts', 'cannot be named by a client with the default rule'],
    ['test/unit/rpc/server/withheld-text.test.ts', 'is logged once instead of sent'],
  ],
  "One tenant cannot get another's calls shed": [
    ['test/sim/overload/invariants.slow.ts', 'a light tenant alongside heavy ones'],
    [
      'test/unit/rpc/call-groups.test.ts',
      'pools the losses of many keys, but only within their certificate and method',
    ],
    ['test/sim/overload/evidence.test.ts', 'the evidence for shedding a call'],
  ],
  'A revocation holds': [
    [
      PROGRAMS,
      'keep every invariant in all episodes',
      'no handler starts for a revoked caller',
      'no input reaches a denied worker',
    ],
    ['test/sim/cluster/revocation.test.ts', 'rejects a call and a job that wait for'],
    ['test/integration/cluster/revoked-keys.slow.ts', 'covers the other certificates of the key on all ports'],
    ['test/integration/cluster/revoked-keys.slow.ts', 'stops serving once another worker has newer rules'],
  ],
  'Internal errors stay inside the cluster': [
    [PROGRAMS, 'keep every invariant in all episodes', 'no gateway reply contains an internal error'],
    ['test/integration/http/internal-errors.slow.ts', 'shows only its code and reason'],
  ],
  'A cluster recovers automatically': [
    ['test/sim/whole/whole.slow.ts', 'recovers when the faults end'],
    ['test/sim/recovery/recovery.full.ts', 'keeps its invariant for the trigger'],
    ['test/sim/cluster/reconnection.slow.ts', 'a director that was partitioned'],
  ],
  'Earlier programs and data keep working': [
    ['test/integration/compat/captures.slow.ts', 'to a data directory is fully readable'],
    ['test/process/upgrade/stopped-cluster.full.ts', 'open in this version with all their data'],
    ['test/process/upgrade/rollback.full.ts', 'fails no call, and neither does the rollback'],
  ],
};

describe('the page of guarantees', () => {
  const page = readProjectFile('book/src/concepts/guarantees.md');
  let declared: DeclaredTest[];

  before(() => {
    declared = testsDeclaredIn(Object.values(TESTS).flatMap((citations) => citations.map(([file]) => file)));
  });

  it('has exactly the guarantees whose tests are listed here', () => {
    const headings = [...page.matchAll(/^### (.+)$/gm)].map((match) => match[1]);
    expect(headings).to.have.members(Object.keys(TESTS));
  });

  for (const [guarantee, citations] of Object.entries(TESTS)) {
    it(`has tests that exist and are never retried for "${guarantee}"`, () => {
      expect(citations).not.to.be.empty;
      expect(citations.flatMap((citation) => missingParts(citation, declared))).to.deep.equal([]);
      expect(citations.filter(([file]) => mayRetry(file))).to.deep.equal([]);
    });
  }

  for (const [part, citation] of [
    ['file', ['test/sim/programs/gone.slow.ts', 'generated programs']],
    ['test', [PROGRAMS, 'gone']],
    ['invariant', [PROGRAMS, 'generated programs', 'at most once', 'gone']],
  ] as const) {
    it(`fails its check if the ${part} is gone`, () => {
      const missing = missingParts(citation, declared);
      expect(missing).to.have.length(1);
      expect(missing[0]).to.include('gone');
    });
  }
});

function missingParts([file, title, ...invariants]: Citation, declared: readonly DeclaredTest[]): string[] {
  if (!declared.some((test) => test.file === compiledPath(file) && test.fullTitle.includes(title))) {
    return [`${file} has no test "${title}"`];
  }
  return invariants
    .filter((name) => !INVARIANTS_BY_FILE[file]?.includes(name))
    .map((name) => `${file} checks no invariant "${name}"`);
}

/** Asks mocha, because a search of the source would also find a test that is commented out or skipped. */
function testsDeclaredIn(files: readonly string[]): DeclaredTest[] {
  // The build does not remove the output of a deleted file.
  const compiled = [...new Set(files)].filter((file) => existsSync(join(PROJECT_ROOT, file))).map(compiledPath);
  const command = ['node_modules/mocha/bin/mocha.js', '--dry-run', '--reporter', 'json', ...compiled];
  return JSON.parse(execFileSync(process.execPath, command, { cwd: PROJECT_ROOT, encoding: 'utf8' })).passes;
}

function compiledPath(file: string): string {
  return join(PROJECT_ROOT, 'dist', file.replace(/\.ts$/, '.js'));
}
