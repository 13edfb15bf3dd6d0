import type { WaitingGroup } from '../../admin/index.js';
import {
  Backoff,
  FlotillaError,
  Listeners,
  type NodeId,
  pause,
  type Random,
  RpcError,
  waitAtMost,
} from '../../base/index.js';
import { bootstrapGroup, type ClusterConfig, type GroupId, type RaftGroup } from '../../raft/index.js';
import type { DirectorStorage, UserGroup } from '../storage.js';
import { notAnnounced } from './bootstrap.js';
import { type DirectorGroups, groupName, METADATA_GROUP, prepareGroups } from './director-groups.js';
import type { GroupRecords } from './records.js';
import { GroupRemovals, type GroupRemovalsDependencies } from './removals.js';
import { isFounderRemoved } from './views.js';

export interface JoiningGroupsDependencies extends GroupRemovalsDependencies {
  readonly node: NodeId;
  readonly storage: Pick<DirectorStorage, 'group'>;
  readonly userGroups: readonly UserGroup[];
  readonly groups: Pick<DirectorGroups, 'all' | 'add'>;
  readonly records: GroupRecords;
  /** Returns the configuration of the metadata group, as far as this director knows it. */
  readonly config: () => ClusterConfig;
  /** Returns this director's member id in a group that was bootstrapped without it; see `askForGroup`. */
  readonly askForGroup: (group: number, signal: AbortSignal) => Promise<number>;
  readonly random: Random;
  /** Called when the disk has failed, so that writes can no longer be acknowledged. */
  readonly onFailed: (error: FlotillaError) => void;
}

/**
 * Starts the groups that were added to the options of an existing cluster, in which this director is not a member yet.
 * It announces them, and bootstraps them together with the other voters when all have announced them. If a group was
 * bootstrapped without this director, it joins that group.
 *
 * A member id is valid once `node.json` contains it. Until then the group does not run here, and its initial state may
 * be written again.
 */
export class JoiningGroups {
  private readonly deps: JoiningGroupsDependencies;
  private readonly ended = new AbortController();
  /** The groups whose stores this process has prepared. Preparing them again would cost another disk write. */
  private readonly prepared = new Set<number>();
  private readonly problems = new Map<number, RpcError | FlotillaError>();
  private readonly removals: GroupRemovals;
  private readonly listeners = new Listeners();
  private working: Promise<unknown> = Promise.resolve();

  constructor(deps: JoiningGroupsDependencies) {
    this.deps = deps;
    this.removals = new GroupRemovals(deps);
  }

  /** Starts the work in the background. Call it when the director has started the metadata group. */
  start(): void {
    const { userGroups, groups } = this.deps;
    for (const { id } of this.unconfigured()) {
      this.deps.logger.warn({ code: 'GROUP_UNKNOWN', group: id }, notRunMessage(id));
    }
    const unstarted = userGroups.filter(({ id }) => !groups.all.has(id as GroupId));
    this.working = Promise.all([
      this.keepRecords(),
      this.removals.watch(this.ended.signal),
      ...unstarted.map((group) => this.joinGroup(group)),
    ]);
  }

  /** Called when the log of a running group shows that this director was removed from it. */
  onRemoval(id: GroupId): void {
    this.removals.onRemoval(id);
  }

  /** Returns the groups that have been bootstrapped and will run here soon. Membership changes must wait for them. */
  startingSoon(): GroupId[] {
    return this.bootstrappedElsewhere().filter((id) => !this.isStuck(id));
  }

  /** Returns the groups that this director cannot join without operator intervention, so waiting is pointless. */
  stuck(): GroupId[] {
    return [...this.bootstrappedElsewhere().filter((id) => this.isStuck(id)), ...this.removals.ids()];
  }

  /** Returns why a configured group does not run here, or `undefined` if the group is not configured. */
  whyAbsent(id: number): RpcError | undefined {
    const { userGroups, records } = this.deps;
    if (!userGroups.some((group) => group.id === id)) return undefined;
    const problem = this.problems.get(id);
    if (records.bootstrapRecord(id) !== undefined) {
      const why = problem === undefined ? '' : `: ${problem.message}`;
      return RpcError.of('GROUP_WAITING', `group ${id} is running, but this director has not joined it yet${why}`);
    }
    const missing = this.missing(id);
    if (missing.length === 0) return RpcError.of('GROUP_WAITING', `group ${id} is about to be bootstrapped`);
    const message = `group ${id} is bootstrapped once these directors have been started with it: ${missing.join(', ')}`;
    return RpcError.of('GROUP_WAITING', message);
  }

  /**
   * Returns the groups for the status report: those that wait for directors, and those that should run here but do
   * not.
   */
  waiting(): WaitingGroup[] {
    const { userGroups, groups, records } = this.deps;
    const unstarted = userGroups.filter(({ id }) => !groups.all.has(id as GroupId));
    const ids = new Set([...unstarted.map(({ id }) => id), ...records.announced()]);
    const waiting = [...ids].map((id): WaitingGroup => {
      const named = unstarted.find((group) => group.id === id) ?? records.announcements(id)[0];
      const hasBegun = records.bootstrapRecord(id) !== undefined;
      const common = { id, name: groupName({ id, name: named?.name }), hasBegun };
      const problem = this.problems.get(id);
      const missing = hasBegun ? [] : this.missing(id);
      return problem === undefined ? { ...common, missing } : { ...common, missing, problem: problem.message };
    });
    return [...waiting, ...this.unconfigured(), ...this.removals.waiting()].sort((a, b) => a.id - b.id);
  }

  /**
   * Resolves when the group runs here.
   *
   * @throws RpcError `GROUP_WAITING` after `timeoutMs`, `GROUP_UNKNOWN`, `CLOSED`
   */
  async started(id: number, timeoutMs: number | undefined): Promise<RaftGroup> {
    const waited = new AbortController();
    let isLate = false;
    if (timeoutMs !== undefined) {
      void pause(this.deps.clock, timeoutMs, waited.signal).then(() => {
        isLate = true;
        this.changed();
      });
    }
    try {
      for (;;) {
        const found = this.deps.groups.all.get(id as GroupId);
        if (found !== undefined) return found.group;
        const absent = this.whyAbsent(id);
        if (absent === undefined) throw RpcError.of('GROUP_UNKNOWN', `this director's options have no group ${id}`);
        if (this.ended.signal.aborted) throw RpcError.of('CLOSED', 'the director was closed');
        if (isLate) throw absent;
        await this.nextChange();
      }
    } finally {
      waited.abort();
    }
  }

  /** Waits for pending disk writes, but not for replies from other directors. */
  async close(): Promise<void> {
    this.ended.abort();
    this.changed();
    await this.working;
  }

  /** Returns the configured groups that have been bootstrapped but do not run here. */
  private bootstrappedElsewhere(): GroupId[] {
    const { userGroups, groups, records } = this.deps;
    return userGroups
      .map(({ id }) => id as GroupId)
      .filter((id) => !groups.all.has(id) && records.bootstrapRecord(id) !== undefined);
  }

  private isStuck(id: number): boolean {
    const problem = this.problems.get(id);
    return problem !== undefined && !isTransient(problem);
  }

  /** Returns the groups of which this data directory is a member, but which the options do not contain. */
  private unconfigured(): WaitingGroup[] {
    const { memory, userGroups } = this.deps;
    const ids = Object.keys(memory.record.cluster?.members ?? {}).map(Number);
    return ids
      .filter((id) => id !== METADATA_GROUP && !userGroups.some((group) => group.id === id))
      .map((id) => ({ id, name: groupName({ id }), hasBegun: true, missing: [], problem: notRunMessage(id) }));
  }

  private missing(id: number): NodeId[] {
    const { config, records } = this.deps;
    return notAnnounced(config(), records.announcements(id));
  }

  /**
   * Reconciles the records of earlier starts: withdraws announcements of groups that the options no longer contain, and
   * adds missing records of groups that were bootstrapped with the cluster.
   */
  private async keepRecords(): Promise<void> {
    const { node, records, userGroups, memory } = this.deps;
    await this.retry(async () => {
      await this.unlessEnded(records.withdraw(node, (group) => !userGroups.some(({ id }) => id === group)));
      const { founders = {}, members = {} } = memory.record.cluster ?? {};
      // A founder knows the groups that were bootstrapped with the cluster. Later groups already have records.
      const ids = Object.keys(founders).length === 0 ? [] : Object.keys(members).map(Number);
      const groups = ids.filter((id) => id !== METADATA_GROUP);
      await this.unlessEnded(records.ensure(groups, founders));
    });
  }

  private async joinGroup(group: UserGroup): Promise<void> {
    const { records, groups, logger } = this.deps;
    let member: number | undefined;
    while (records.bootstrapRecord(group.id) === undefined && !this.ended.signal.aborted) {
      await this.retry(() => this.announce(group));
      // The announcement may have been withdrawn by an incomplete attempt to remove this director.
      await this.untilBootstrapped(group.id, ANNOUNCE_AGAIN_MS);
    }
    await this.retry(async () => {
      member ??= await this.becomeMember(group);
      await groups.add(group, member);
      this.problems.delete(group.id);
      logger.info({ group: group.id, member }, 'a newly configured group is running');
      this.changed();
    }, group.id);
  }

  private async announce({ id, name }: UserGroup): Promise<void> {
    const { node, memory, records } = this.deps;
    const { dataId, cluster } = memory.record;
    const member = cluster?.members[String(METADATA_GROUP)] ?? 0;
    await this.unlessEnded(records.announce(id, { node, member, dataId, name: groupName({ id, name }) }));
  }

  private async becomeMember({ id, machine }: UserGroup): Promise<number> {
    const { node, memory, storage, records, askForGroup, viewsOf } = this.deps;
    const { dataId } = memory.record;
    const { founders = {} } = records.bootstrapRecord(id) ?? {};
    const nodes = Object.keys(founders).sort() as NodeId[];
    const founder = nodes.indexOf(node) + 1;
    let member = founder;
    // If another data directory of this director took part in the bootstrap, it may have voted as that member, so this
    // director must become a new member. The same holds if it was removed before it started the group.
    const isFounder = founders[node] === dataId;
    if (!isFounder || isFounderRemoved(await viewsOf(id, this.ended.signal), founder, nodes.length)) {
      if (!this.prepared.has(id)) await prepareGroups(storage, [id], this.deps);
      this.prepared.add(id);
      member = await askForGroup(id, this.ended.signal);
    }
    // This also handles a removal that was reported but did not happen.
    if (isFounder && member === founder) {
      const { store, snapshots } = await storage.group(id as GroupId);
      await bootstrapGroup(store, snapshots, nodes, machine);
    }
    const { cluster } = memory.record;
    if (cluster === undefined) throw new Error('a director with groups belongs to a cluster');
    await memory.write({ cluster: { ...cluster, members: { ...cluster.members, [String(id)]: member } } });
    return member;
  }

  /**
   * Rejects when the director closes, because the metadata may have no leader and `work` may wait for one. @throws
   * RpcError `CLOSED`, and those of `work`
   */
  private async unlessEnded<T>(work: Promise<T>): Promise<T> {
    const { signal } = this.ended;
    const { promise, reject } = Promise.withResolvers<T>();
    const end = (): void => reject(RpcError.of('CLOSED', 'the director was closed'));
    if (signal.aborted) end();
    signal.addEventListener('abort', end, { once: true });
    try {
      return await Promise.race([work, promise]);
    } finally {
      signal.removeEventListener('abort', end);
    }
  }

  /** Retries `attempt` until it succeeds or the director closes. */
  private async retry(attempt: () => Promise<void>, group?: number): Promise<void> {
    const backoff = new Backoff(this.deps, BACKOFF);
    const { signal } = this.ended;
    while (!signal.aborted) {
      try {
        await attempt();
        return;
      } catch (thrown) {
        this.failed(thrown, group);
      }
      await backoff.wait(signal);
    }
  }

  private failed(thrown: unknown, group: number | undefined): void {
    if (this.ended.signal.aborted) return;
    const { logger, onFailed } = this.deps;
    const error = thrown instanceof FlotillaError ? thrown : RpcError.from(thrown);
    const { message } = error;
    const code = error instanceof RpcError ? error.reason : error.code;
    if (code === 'DISK_FAILED' && error instanceof FlotillaError) {
      // The outcome of the write is unknown, so it must not be retried.
      this.ended.abort();
      this.changed();
      onFailed(error);
    } else if (group === undefined || isTransient(error)) {
      logger.debug({ code, group, error: message }, 'the configured groups have not been joined yet');
    } else if (this.problems.get(group)?.message !== message) {
      logger.error({ code, group, error: message }, 'this director cannot join a configured group');
    }
    if (group !== undefined) this.problems.set(group, error);
  }

  /** Waits until the group has been bootstrapped, but at most for `timeoutMs`. */
  private async untilBootstrapped(group: number, timeoutMs: number): Promise<void> {
    const { records, clock } = this.deps;
    const bootstrapped = Promise.withResolvers<void>();
    const check = (): void => {
      if (records.bootstrapRecord(group) !== undefined) bootstrapped.resolve();
    };
    const stopListening = records.onChange(check);
    check();
    await waitAtMost(clock, timeoutMs, bootstrapped.promise, this.ended.signal);
    stopListening();
  }

  private nextChange(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const stopListening = this.listeners.add(() => {
      stopListening();
      resolve();
    });
    return promise;
  }

  private changed(): void {
    this.listeners.emit();
  }
}

function isTransient(error: RpcError | FlotillaError): boolean {
  return error instanceof RpcError && error.retryable;
}

function notRunMessage(id: number): string {
  return `this director is a member of group ${id} and was started without it (option groups): the others count it as down`;
}

/** Short delays suit transient failures. The longer ones apply when an operator has to intervene. */
const BACKOFF = { baseMs: 100, maxMs: 5_000 };
const ANNOUNCE_AGAIN_MS = 60_000;
