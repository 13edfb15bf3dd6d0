import { type FlotillaError, forEachConcurrently, type NodeId, RpcError } from '../../base/index.js';
import type { NodeRuntime } from '../../node/index.js';
import {
  bootstrapGroup,
  type ClusterConfig,
  type GroupId,
  type GroupInbox,
  isMember,
  type LogIndex,
  type MemberId,
  prepareToJoin,
  RaftGroup,
  type RaftGroupOptions,
  type RaftNetwork,
  type StateMachine,
} from '../../raft/index.js';
import type { DirectorStorage, UserGroup } from '../storage.js';

/** The id of the group that replicates the cluster's metadata. */
export const METADATA_GROUP = 0 as GroupId;

export interface GroupsDependencies {
  readonly runtime: Pick<NodeRuntime, 'clock' | 'random' | 'logger'>;
  readonly node: NodeId;
  readonly storage: DirectorStorage;
  readonly network: RaftNetwork;
  readonly options: RaftGroupOptions;
  /** The state machine of the metadata group. Those of the user's groups are in `userGroups`. */
  readonly machine: StateMachine;
  readonly userGroups: readonly UserGroup[];
  /** The member id of this director in each group, by group id. */
  readonly members: Readonly<Record<string, number>>;
  /** Called when the disk has failed, so that writes can no longer be acknowledged. */
  readonly onFailed: (error: FlotillaError) => void;
  /** Called when this director is no longer a member of the group. */
  readonly onRemoved: (group: GroupId) => void;
}

/** One Raft group of this director, with its name. */
export interface NamedGroup {
  readonly name: string;
  readonly group: RaftGroup;
}

/** The Raft groups in which this director takes part. */
export class DirectorGroups {
  readonly metadata: RaftGroup;
  /** Returns the reason, if it is known, why a group that is missing in `all` does not run here. */
  whyAbsent: (id: number) => RpcError | undefined = () => undefined;
  private readonly deps: GroupsDependencies;
  private readonly running: Map<GroupId, NamedGroup>;
  private attach: (group: GroupInbox) => void = () => undefined;

  private constructor(deps: GroupsDependencies, running: Map<GroupId, NamedGroup>, metadata: RaftGroup) {
    this.deps = deps;
    this.running = running;
    this.metadata = metadata;
  }

  /** Opens the stores and creates the groups. Call `start` to run them. */
  static async open(deps: GroupsDependencies): Promise<DirectorGroups> {
    const all = new Map<GroupId, NamedGroup>();
    for (const { id, name, machine } of allGroups(deps)) {
      const member = deps.members[String(id)];
      // The group was added to the options after the director had joined. `JoiningGroups` handles it.
      if (member === undefined) continue;
      all.set(id, { name, group: await openGroup(deps, id, member as MemberId, machine) });
    }
    const metadata = all.get(METADATA_GROUP);
    if (metadata === undefined) throw new Error('expected: the metadata group in the record of a member');
    return new DirectorGroups(deps, all, metadata.group);
  }

  /** The running groups by id. Groups that are added later appear in the same map. */
  get all(): ReadonlyMap<GroupId, NamedGroup> {
    return this.running;
  }

  /** @throws RpcError `GROUP_UNKNOWN`, `GROUP_WAITING` */
  get(id: number): RaftGroup {
    const named = this.all.get(id as GroupId);
    if (named === undefined) {
      throw this.whyAbsent(id) ?? RpcError.of('GROUP_UNKNOWN', `this director runs no group ${id}`);
    }
    return named.group;
  }

  /**
   * Starts all groups together once all are loaded. A group that started earlier would keep requesting votes, because
   * the other directors cannot connect to this one yet.
   *
   * @param attach connects a group to the network. It is also called for groups that are added later
   */
  async start(attach: (group: GroupInbox) => void): Promise<void> {
    this.attach = attach;
    const all = [...this.all.values()];
    await forEachGroup(all, 'loaded', this.deps.runtime, ({ group }) => group.load());
    for (const { group } of all) {
      await group.start();
      attach(group);
      group.trackCatchUp();
    }
  }

  /**
   * Adds a group while the director runs, with the member id from the data directory.
   *
   * @throws FlotillaError as `RaftGroup.start`
   */
  async add({ id, name, machine }: UserGroup, member: number): Promise<void> {
    const group = await openGroup(this.deps, id as GroupId, member as MemberId, machine);
    await group.start();
    this.running.set(id as GroupId, { name: groupName({ id, name }), group });
    this.attach(group);
    group.trackCatchUp();
    if (member === FIRST_FOUNDER || group.status().config.voters.length === 1) group.campaign();
  }

  /** The first founder of a new cluster campaigns without waiting, and so does the only member of a group. */
  campaign(isFirstFounder: boolean): void {
    for (const { group } of this.all.values()) {
      if (isFirstFounder || group.status().config.voters.length === 1) group.campaign();
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.all.values()].map(({ group }) => group.close()));
  }
}

/**
 * Writes the initial state of every group of a new cluster, and returns their ids. Call it again after a crash.
 *
 * @param restored the groups of a backup. One that is not in the options is written too, and runs once it is added
 */
export async function bootstrapGroups(
  deps: Pick<GroupsDependencies, 'storage' | 'machine' | 'userGroups'> & {
    readonly runtime: Pick<NodeRuntime, 'clock' | 'logger'>;
  },
  founders: readonly NodeId[],
  restored: Iterable<readonly [number, Pick<StateMachine, 'snapshot'>]> = [],
): Promise<number[]> {
  const states = new Map([...allGroups(deps).map(({ id, machine }) => [id, machine] as const), ...restored]);
  await forEachGroup([...states], 'bootstrapped', deps.runtime, async ([id, state]) => {
    const { store, snapshots } = await deps.storage.group(id as GroupId);
    await bootstrapGroup(store, snapshots, founders, state);
  });
  return [...states.keys()];
}

/**
 * Prepares the stores before this director is a member of the groups, and rejects existing data. Call it again after a
 * crash.
 *
 * @throws FlotillaError `DATA_DIR_FOREIGN`, and those of the stores
 */
export async function prepareGroups(
  storage: Pick<DirectorStorage, 'group'>,
  ids: readonly number[],
  runtime: Pick<NodeRuntime, 'clock' | 'logger'>,
): Promise<void> {
  await forEachGroup(ids, 'prepared', runtime, async (id) => {
    const { store, snapshots } = await storage.group(id as GroupId);
    await prepareToJoin(store, snapshots);
  });
}

/** The name of a group in status and logs. */
export function groupName({ id, name }: Pick<UserGroup, 'id' | 'name'>): string {
  return name ?? `group-${id}`;
}

function allGroups({ machine, userGroups }: Pick<GroupsDependencies, 'machine' | 'userGroups'>) {
  const own = userGroups.map((group) => ({
    id: group.id as GroupId,
    name: groupName(group),
    machine: group.machine,
  }));
  return [{ id: METADATA_GROUP, name: 'metadata', machine }, ...own];
}

async function openGroup(
  deps: GroupsDependencies,
  id: GroupId,
  member: MemberId,
  machine: StateMachine,
): Promise<RaftGroup> {
  const { runtime, node, storage, network, options, onFailed, onRemoved } = deps;
  const { store, snapshots } = await storage.group(id);
  // The member id is the log index of the entry that added the member. Earlier configurations are irrelevant.
  const watchConfig = (config: ClusterConfig, index: LogIndex) => {
    if ((index as number) >= member && !isMember(config, member)) onRemoved(id);
  };
  return new RaftGroup({
    id,
    node,
    member,
    store,
    snapshots,
    machine,
    network,
    options,
    onFailed,
    isPrepared: true,
    // The metadata group never quiesces: its replies show that a director is alive, and it is rarely idle.
    mayQuiesce: id !== METADATA_GROUP,
    clock: runtime.clock,
    random: runtime.random,
    logger: runtime.logger,
    onEvent: (event) => {
      if (event.type === 'configCommitted') watchConfig(event.config, event.index);
    },
  });
}

/**
 * Runs `work` for all groups concurrently, because it mostly waits for the disk. Logs progress every two seconds. After
 * an error it starts no further group.
 *
 * @param done the verb for the progress log, such as `loaded`
 */
async function forEachGroup<Group>(
  groups: readonly Group[],
  done: string,
  { clock, logger }: Pick<NodeRuntime, 'clock' | 'logger'>,
  work: (group: Group) => Promise<void>,
): Promise<void> {
  let count = 0;
  let reportedMs = clock.nowMs();
  await forEachConcurrently(groups, CONCURRENCY, async (group) => {
    await work(group);
    count += 1;
    if (clock.nowMs() - reportedMs < REPORT_MS) return;
    reportedMs = clock.nowMs();
    logger.info({}, `${done} ${count} of ${groups.length} Raft groups`);
  });
}

const FIRST_FOUNDER = 1;
/** The disk can commit the fsyncs of several groups together. More concurrency gains nothing and uses more memory. */
const CONCURRENCY = 16;
const REPORT_MS = 2_000;
