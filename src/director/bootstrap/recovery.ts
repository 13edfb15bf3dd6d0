import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { FlotillaError, type Logger, type NodeId, silentLogger } from '../../base/index.js';
import { parseOptions } from '../../config/index.js';
import { encodeRequest, JOB_KEYS, KvMachine, singleKey } from '../../metadata/index.js';
import type { NodeRuntime } from '../../node/index.js';
import {
  type GroupId,
  type LogIndex,
  readMemberState,
  recoverGroup,
  type StoredMemberState,
} from '../../raft/index.js';
import { removalOf } from '../../registry/index.js';
import { NodeFileSystem } from '../../storage/disk/index.js';
import { systemClock, systemCrc32, systemRandom } from '../../system/index.js';
import { METADATA_GROUP } from '../groups/director-groups.js';
import { type ClusterRecord, NodeRecordStore } from '../node-record.js';
import { openDiskStorage } from '../open-storage.js';
import type { DirectorStorage } from '../storage.js';
import { firstRevision } from './first-revision.js';

export interface RecoveryOptions {
  /** Only reads the directory, for example in order to compare several survivors. Default: false. */
  readonly dryRun?: boolean;
  /** Default: none. */
  readonly logger?: Logger;
}

/** The state of a surviving director. Everything that the cluster acknowledged after its last entry is lost. */
export interface RecoveryReport {
  readonly director: string;
  /** The id of the cluster that has lost its quorum. */
  readonly formerClusterId: string;
  /** The id of the new cluster; `undefined` after a dry run. */
  readonly clusterId: string | undefined;
  /** The other directors of the former cluster. */
  readonly lost: readonly string[];
  readonly groups: readonly RecoveredGroup[];
  /** The revision of the metadata after the last entry. */
  readonly revision: number;
  readonly keys: number;
}

export interface RecoveredGroup {
  readonly group: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The survivor knows that entries up to this one were acknowledged. Later ones are kept as well. */
  readonly commitIndex: number;
}

/**
 * Makes a stopped director the only voter of a cluster with a new id, after a majority of the directors is permanently
 * lost. It keeps all keys with their revisions, and the leases. New revisions exceed those that the lost directors have
 * used, and the history is compacted. Directors of the former cluster are rejected from then on; they have to be added
 * again with empty directories. If a crash interrupts it, run it again.
 *
 * @throws FlotillaError `FILE_UNUSABLE`, `DATA_DIR_LOCKED` while the director runs, `DATA_DIR_FOREIGN` when it never
 *   belonged to a cluster, `MEMBER_DATA_LOST`, `MEMBER_UNKNOWN`, `LOG_CORRUPT`, `SNAPSHOT_CORRUPT`, `DISK_FAILED`
 */
export async function recoverCluster(dataDir: string, options: RecoveryOptions = {}): Promise<RecoveryReport> {
  const { dryRun = false, logger = silentLogger } = options;
  const names = await readdir(dataDir).catch((): string[] => []);
  if (!names.includes('node.json')) {
    throw new FlotillaError('FILE_UNUSABLE', `${dataDir} has no node.json; name the --data directory of a director`);
  }
  const directory = (name: string) => NodeFileSystem.at(join(dataDir, name));
  const runtime = { clock: systemClock, random: systemRandom, logger };
  const storage = await openDiskStorage({ directory }, runtime, parseOptions({}).raft.persistence.segmentBytes);
  try {
    return await recoverStorage(storage, runtime, dryRun);
  } finally {
    await storage.close();
  }
}

/** Like {@link recoverCluster}, for opened storage. */
export async function recoverStorage(
  storage: DirectorStorage,
  { clock, random }: Pick<NodeRuntime, 'clock' | 'random'>,
  dryRun = false,
): Promise<RecoveryReport> {
  const memory = await NodeRecordStore.read(storage.record);
  const cluster = memory?.record.cluster;
  if (memory === undefined || cluster === undefined) {
    const message = 'the data directory never belonged to a cluster: there is nothing to recover';
    throw new FlotillaError('DATA_DIR_FOREIGN', message);
  }
  const director = memory.record.node as NodeId;
  const found = await readGroups(storage, cluster);
  const metadata = await replay(storage, found);
  const lost = membersOf(found).filter((node) => node !== director);
  const groups = [...found].map(([group, { lastIndex, lastTerm, commit }]) => {
    return { group, lastIndex, lastTerm, commitIndex: commit };
  });
  const { revision, keyCount: keys } = metadata;
  const report = { director, formerClusterId: cluster.id, clusterId: undefined, lost, groups, revision, keys };
  if (dryRun) return report;

  // Clients must not be sent to the lost directors, and these may have run jobs that are still waiting here.
  const markJobsRestored = { type: 'delete', range: singleKey(JOB_KEYS.restored), returnPrevious: false } as const;
  for (const command of [...lost.map(removalOf), markJobsRestored]) {
    metadata.apply(0 as LogIndex, [encodeRequest({ command, origin: 'cluster', session: undefined })]);
  }
  metadata.beginHistory(firstRevision([clock.wallMs()], metadata.revision));
  const id = Buffer.from(random.bytes(CLUSTER_ID_BYTES)).toString('hex');
  // Write the new id first. If the rest fails, the director has no quorum, but does not talk to the lost directors
  // either.
  await memory.write({ cluster: { ...cluster, id }, addresses: {} });
  for (const group of found.keys()) {
    const { store, snapshots } = await storage.group(group);
    await recoverGroup(store, snapshots, director, group === METADATA_GROUP ? metadata : undefined);
  }
  return { ...report, clusterId: id };
}

async function readGroups(
  storage: DirectorStorage,
  { members }: ClusterRecord,
): Promise<Map<GroupId, StoredMemberState>> {
  const found = new Map<GroupId, StoredMemberState>();
  for (const id of Object.keys(members).map(Number) as GroupId[]) {
    const { store, snapshots } = await storage.group(id);
    found.set(id, await readMemberState(store, snapshots));
  }
  return found;
}

/** Computes the metadata after the last entry. This also proves that a director can start from this data. */
async function replay(storage: DirectorStorage, found: ReadonlyMap<GroupId, StoredMemberState>): Promise<KvMachine> {
  const machine = new KvMachine(systemCrc32);
  const stored = found.get(METADATA_GROUP);
  if (stored === undefined) return machine;
  const { snapshots } = await storage.group(METADATA_GROUP);
  if (stored.snapshot !== undefined) await machine.restore(snapshots.read(stored.snapshot));
  for (const { type, index, data } of stored.entries) {
    if (type === 'commands') machine.applyList(index, data, false);
  }
  return machine;
}

function membersOf(found: ReadonlyMap<GroupId, StoredMemberState>): NodeId[] {
  return found.get(METADATA_GROUP)?.config.members.map(({ node }) => node) ?? [];
}

const CLUSTER_ID_BYTES = 16;
