/** Entry point of a director of the snapshot suite. It answers the requests of a `Member`. */
import { randomBytes } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeId } from '../../../src/base/index.js';
import { checkOptions, directorDependencies, openStorage } from '../../../src/director/index.js';
import { letHeapGrow } from '../../../src/entries/system.js';
import { Director, type DirectorOptions } from '../../../src/index.js';
import { openNode } from '../../../src/node/index.js';
import { RaftGroup } from '../../../src/raft/index.js';
import { serveRequests } from '../../harness/child.js';
import { benchTransport } from '../flotilla/transport.js';
import { rewire, useWiring } from '../isolation/wiring.js';
import { VALUE } from '../raft/keys.js';
import type { TlsMaterial } from '../types.js';
import type { MemberState, Probe, ProbeJob } from './types.js';

export interface SnapshotDirectorStart {
  readonly system: string;
  readonly id: string;
  readonly listen: string;
  readonly peers: string;
  readonly dataDir: string;
  readonly tls: TlsMaterial;
}

let director: Director | undefined;
let dataDir = '';
let isProbing = false;
let probes: Promise<Probe[]> | undefined;

letHeapGrow();

serveRequests({
  ready: () => undefined,
  start: async ({ system, ...given }: SnapshotDirectorStart) => {
    dataDir = given.dataDir;
    const wiring = useWiring(system);
    const options: DirectorOptions = {
      ...given,
      network: { isolation: wiring.isolation },
      transport: benchTransport(),
    };
    if (wiring.carrier === undefined) {
      director = await Director.start(options);
      return;
    }
    const checked = checkOptions(options);
    const runtime = await rewire(await openNode(checked.node), wiring, given.tls);
    const storage = await openStorage(given.dataDir, runtime, checked.settings.raft.persistence);
    director = Director.assemble(await directorDependencies(checked, runtime, storage));
    await director.begin();
  },
  state: (): MemberState => {
    const [group] = started().status().groups;
    const isSent = (group?.counters.snapshotsSent ?? 0) > 0;
    return {
      isLeader: group?.role === 'leader',
      term: group?.term ?? 0,
      sentSnapshotBytes: isSent ? snapshotBytes() : 0,
    };
  },
  handOver: ({ name }: { readonly name: string }) => metadataGroup().transferLeadership(name as NodeId),
  fill: async ({ count, valueBytes }: { readonly count: number; readonly valueBytes: number }) => {
    let next = 0;
    const write = async (): Promise<void> => {
      while (next < count) await started().metadata.put(`fill${next++}`, randomBytes(valueBytes), PATIENT);
    };
    await Promise.all(Array.from({ length: WRITERS }, write));
  },
  /** A director keeps the log since the older of two snapshots. */
  compact: async () => {
    for (let taken = 0; taken < 2; taken += 1) {
      await started().metadata.put(KEY, VALUE, PATIENT);
      await started().metadata.get(KEY, PATIENT);
      await metadataGroup().snapshotNow();
    }
  },
  beginProbes: (job: ProbeJob) => {
    isProbing = true;
    probes = probeUntilStopped(job);
  },
  endProbes: () => {
    isProbing = false;
    return probes;
  },
});

async function probeUntilStopped(job: ProbeJob): Promise<Probe[]> {
  const made: Probe[] = [];
  while (isProbing) {
    const due = sleep(job.intervalMs);
    made.push(await probe(job));
    await due;
  }
  return made;
}

async function probe({ operation, timeoutMs }: ProbeJob): Promise<Probe> {
  const { metadata } = started();
  const [startMs, beforeMs] = [Date.now(), performance.now()];
  try {
    if (operation === 'read') await metadata.get(KEY, { consistency: 'linearizable', timeoutMs });
    else await metadata.put(KEY, VALUE, { timeoutMs });
    return { startMs, latencyMs: performance.now() - beforeMs };
  } catch {
    return { startMs, latencyMs: timeoutMs };
  }
}

/** The counters of sent bytes would include chunks that were sent twice. */
function snapshotBytes(): number {
  const files = readdirSync(dataDir, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.snap'));
  return Math.max(...files.map((file) => statSync(join(dataDir, file)).size));
}

function metadataGroup(): RaftGroup {
  const group = started().group(0);
  if (!(group instanceof RaftGroup)) throw new Error('expected: a Raft group');
  return group;
}

function started(): Director {
  if (director === undefined) throw new Error('call start first');
  return director;
}

const KEY = 'probe';
const WRITERS = 16;
const PATIENT = { timeoutMs: 60_000 };
