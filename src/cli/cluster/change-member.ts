import {
  type AdminOptions,
  askDirectors,
  type ClusterAdmin,
  type DirectorClient,
  directorFor,
  GRACE_MS,
  groupViews,
  type MembershipChange,
  type Survey,
} from '../../admin/index.js';
import { REASONS, RpcError } from '../../base/index.js';
import { CatchUpWatch } from './catch-up-watch.js';

export interface MemberChangeOptions {
  /** The director to add, promote, demote, remove or make the leader. */
  readonly id: string;
  /** The change removes the director, so the request goes to another one if possible. */
  readonly isRemoval: boolean;
  /** Show how much of the log the director has while the change waits for it to catch up. */
  readonly showsProgress: boolean;
  /** Time for the whole change, repeated attempts included. */
  readonly timeoutMs: number;
  /** The only group to change; `undefined` for all. */
  readonly group: number | undefined;
  readonly request: (admin: ClusterAdmin, options: AdminOptions) => Promise<MembershipChange>;
}

export interface ChangedMember {
  readonly groups: MembershipChange;
  /** Addresses of the directors that answered before the change. */
  readonly directors: readonly string[];
}

/**
 * Changes the membership of the directors' groups. When the director that was asked is lost or gives up leadership
 * meanwhile, the request is repeated until `timeoutMs` is over.
 *
 * @throws RpcError `CONNECT_FAILED` when no director answers, and everything that `ClusterAdmin` throws
 */
export async function changeMember(client: DirectorClient, options: MemberChangeOptions): Promise<ChangedMember> {
  const deadlineMs = performance.now() + options.timeoutMs;
  /** An earlier attempt may have made the change although its reply was lost. */
  let mayBeDone = false;
  for (;;) {
    const survey = await askDirectors(client, GRACE_MS.any);
    const directors = survey.answering.map(({ status }) => status.address);
    const { address } = directorFor(survey, options.isRemoval ? options.id : undefined);
    const timeoutMs = Math.max(1, Math.round(deadlineMs - performance.now()));
    const watch = options.showsProgress ? new CatchUpWatch(client, options.id, leaderOf(survey) ?? address) : undefined;
    try {
      watch?.start();
      const groups = await options.request(client.admin(address), { timeoutMs, group: options.group });
      // An earlier attempt, whose answer was lost, has made the change.
      return { groups: mayBeDone ? groups.map(({ unchanged: _, ...group }) => group) : groups, directors };
    } catch (thrown) {
      const error = RpcError.from(thrown);
      mayBeDone ||= error.maybeExecuted;
      if (!isWorthRepeating(error) || performance.now() >= deadlineMs - PAUSE_MS) throw error;
    } finally {
      watch?.stop();
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

function leaderOf(survey: Survey): string | undefined {
  return groupViews(survey)[0]?.leader?.address;
}

/**
 * Whether another director, or the same one a little later, may accept the request. `GROUP_WAITING` names the directors to
 * restart or to ask, which is for the operator to do.
 */
function isWorthRepeating({ reason }: RpcError): boolean {
  return REASONS[reason].passing === 'yes' && reason !== 'GROUP_WAITING';
}

const PAUSE_MS = 200;
