import type { WaitingGroup } from '../../admin/index.js';
import { type Clock, type Logger, pause } from '../../base/index.js';
import type { GroupId } from '../../raft/index.js';
import type { NodeRecordStore } from '../node-record.js';
import { type DirectorGroups, groupName, METADATA_GROUP } from './director-groups.js';
import { type GroupViews, isRemoved } from './views.js';

export interface GroupRemovalsDependencies {
  readonly memory: NodeRecordStore;
  readonly groups: Pick<DirectorGroups, 'all'>;
  /** Called when this director was removed from the cluster. */
  readonly onRemoved: (group: GroupId) => void;
  /** Asks the other directors about a group; see `groupViewer`. */
  readonly viewsOf: (group: number, signal: AbortSignal) => Promise<GroupViews>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Detects running groups from which this director was removed. Removal from a user's group is reported; removal from
 * the metadata group ends its membership of the cluster.
 */
export class GroupRemovals {
  private readonly deps: GroupRemovalsDependencies;
  private readonly removedFrom = new Set<GroupId>();

  constructor(deps: GroupRemovalsDependencies) {
    this.deps = deps;
  }

  /** Called when a group has removed this director. */
  onRemoval(id: GroupId): void {
    if (this.removedFrom.has(id)) return;
    this.removedFrom.add(id);
    this.deps.logger.error({ code: 'MEMBER_UNKNOWN', group: id }, removedMessage(id));
  }

  ids(): GroupId[] {
    return [...this.removedFrom];
  }

  /** Returns these groups for the status report. */
  waiting(): WaitingGroup[] {
    const { groups } = this.deps;
    return this.ids().map((id) => {
      const name = groups.all.get(id)?.name ?? groupName({ id });
      return { id, name, hasBegun: true, missing: [], problem: removedMessage(id) };
    });
  }

  /**
   * Checks for removals until `signal` is aborted. A director that was removed while it was down is not notified, so it
   * asks the others when a group has no leader.
   */
  async watch(signal: AbortSignal): Promise<void> {
    const { groups, clock } = this.deps;
    while (!signal.aborted) {
      await Promise.all([...groups.all.keys()].map((id) => this.check(id, signal)));
      await pause(clock, CHECK_MS, signal);
    }
  }

  private async check(id: GroupId, signal: AbortSignal): Promise<void> {
    const wasRemoved = await this.wasRemoved(id, signal).catch(() => false);
    if (id === METADATA_GROUP) {
      if (wasRemoved) this.deps.onRemoved(id);
    } else if (wasRemoved) this.onRemoval(id);
    else this.removedFrom.delete(id);
  }

  private async wasRemoved(id: GroupId, signal: AbortSignal): Promise<boolean> {
    const { groups, memory, viewsOf } = this.deps;
    const group = groups.all.get(id)?.group;
    const member = memory.record.cluster?.members[String(id)];
    if (group === undefined || member === undefined) return false;
    const { config, configIndex, commit } = group.status();
    const isDecided = configIndex >= member && configIndex <= commit;
    if (isDecided && !config.members.some((each) => each.id === member)) return true;
    return group.leadership.leader === undefined && isRemoved(await viewsOf(id, signal), member);
  }
}

function removedMessage(id: number): string {
  return (
    `this director was removed from group ${id}, whose members now ignore it; to add it as a new member, ` +
    `stop it, move groups/${id} of its data directory away, delete "${id}" from cluster.members in its node.json, start it`
  );
}

const CHECK_MS = 30_000;
