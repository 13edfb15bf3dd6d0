import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import {
  type AdminOptions,
  askDirectors,
  type ClusterAdmin,
  type DirectorClient,
  directorFor,
  GRACE_MS,
  type GroupStatus,
  groupViews,
  type MembershipChange,
  type Survey,
} from '../../admin/index.js';
import { Attempts, formatDuration, type RetryPolicy, RpcError } from '../../base/index.js';
import { systemClock } from '../../system/index.js';
import { withDirectors } from '../connect-client.js';
import { answerTimeoutMs } from '../connect-timeout.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { identifier, reachableAddress, wholeNumber } from '../input/flags.js';
import { addConnect, type ConnectFlags, commandTimeoutFlag } from '../input/shared-options.js';
import { formatCount } from '../output/format.js';
import { print, printJson } from '../output/print.js';
import { ProgressLine } from '../output/progress-line.js';

interface MemberFlags extends ConnectFlags {
  readonly group?: number;
  readonly timeout: number;
}

/** One subcommand of `flotilla member`. */
interface Action {
  readonly name: string;
  readonly description: string;
  readonly request: (admin: ClusterAdmin, id: string, options: AdminOptions) => Promise<MembershipChange>;
  /** The line that is printed when the change is done. */
  readonly doneText: (id: string) => string;
}

export function addMember(program: Command, finish: Finish): void {
  const member = program
    .command('member')
    .description('Add, promote, demote and remove directors, and transfer leadership.')
    .helpCommand(false);
  const add = subcommand(member, 'add', 'Add a director as a learner: it receives the log, but does not vote yet.');
  add
    .argument('[HOST:PORT]', 'the address at which it will listen, if known', reachableAddress)
    .action((id: string, address: string | undefined, flags: MemberFlags) =>
      finish(runMember(addAction(address), id, flags)),
    );
  for (const action of ACTIONS) {
    subcommand(member, action.name, action.description).action((id: string, flags: MemberFlags) =>
      finish(runMember(action, id, flags)),
    );
  }
}

function subcommand(member: Command, name: string, description: string): Command {
  const command = member
    .command(name)
    .description(description)
    .argument('<ID>', 'node id of the director', identifier)
    .option(
      '--group <N>',
      'change only this group; 0 is the key-value store (default: all groups)',
      wholeNumber(0, 65_535),
    )
    .addOption(commandTimeoutFlag('the whole change', 60_000));
  return addConnect(command);
}

async function runMember(action: Action, id: string, flags: MemberFlags): Promise<number> {
  const { groups, directors } = await withDirectors(flags, (client) => changeMember(client, action, id, flags));
  if (flags.json) printJson({ action: action.name, id, groups });
  else {
    print(groups.find(({ unchanged }) => unchanged !== undefined)?.unchanged ?? action.doneText(id));
    if (action.name === 'add') print(nextStep(id, directors));
  }
  return EXIT_OK;
}

function addAction(address: string | undefined): Action {
  return {
    name: 'add',
    description: '',
    request: (admin, id, options) => admin.addDirector(id, address, options),
    doneText: (id) => `added ${id} as a learner`,
  };
}

/** The instructions printed after `member add`. */
function nextStep(id: string, directors: readonly string[]): string {
  return [
    'next, start it and promote it to voter:',
    `  flotilla director --id ${id} --listen HOST:PORT --data DIR --join ${directors.join(',')}`,
    `  flotilla member promote ${id}`,
  ].join('\n');
}

interface ChangedMember {
  readonly groups: MembershipChange;
  /** Addresses of the directors that answered before the change. */
  readonly directors: readonly string[];
}

/**
 * Changes the membership of the Raft groups. If the director fails or loses leadership meanwhile, the request is
 * retried until `--timeout` expires.
 *
 * @throws RpcError `CONNECT_FAILED` when no director answers, and everything that `ClusterAdmin` throws
 */
async function changeMember(
  client: DirectorClient,
  action: Action,
  id: string,
  flags: MemberFlags,
): Promise<ChangedMember> {
  const deadlineMs = systemClock.nowMs() + flags.timeout;
  const attempts = new Attempts(RETRY, deadlineMs);
  for (;;) {
    const survey = await askDirectors(client, GRACE_MS.any, answerTimeoutMs(flags));
    const directors = survey.answering.map(({ status }) => status.address);
    // A director that is being removed is asked only if no other one answers.
    const { address } = directorFor(survey, action.name === 'remove' ? id : undefined);
    const timeoutMs = Math.max(1, Math.round(deadlineMs - systemClock.nowMs()));
    const stop = action.name === 'promote' ? showCatchUp(client, id, leaderOf(survey) ?? address) : undefined;
    let pauseMs: number | undefined;
    try {
      const groups = await action.request(client.admin(address), id, { timeoutMs, group: flags.group });
      // Do not report "unchanged" if an earlier attempt may have made the change although its reply was lost.
      return { groups: attempts.maybeExecuted ? groups.map(({ unchanged: _, ...group }) => group) : groups, directors };
    } catch (thrown) {
      const error = RpcError.from(thrown);
      attempts.failed(error);
      pauseMs = attempts.retryDelayMs(error, true, systemClock.nowMs());
      if (pauseMs === undefined) throw error;
    } finally {
      stop?.();
    }
    await sleep(pauseMs);
  }
}

function leaderOf(survey: Survey): string | undefined {
  return groupViews(survey)[0]?.leader?.address;
}

/**
 * Shows a learner's replication progress on stderr while `member promote` waits for it to catch up. Returns a function
 * that stops the display.
 *
 * @param leader `HOST:PORT` of the leader, which alone tracks the progress of the other members
 */
function showCatchUp(client: DirectorClient, id: string, leader: string): () => void {
  const line = new ProgressLine();
  let isStopped = false;
  const timer = setTimeout(async () => {
    try {
      const { groups } = await client.status(leader, { timeoutMs: STATUS_TIMEOUT_MS });
      const texts = groups.flatMap((group) => catchUpText(group, id) ?? []);
      if (!isStopped && texts[0] !== undefined) line.show(texts[0]);
    } catch {
      // The concurrent membership change reports the error.
    }
    if (!isStopped) timer.refresh();
  }, INTERVAL_MS);
  return () => {
    isStopped = true;
    clearTimeout(timer);
    line.end();
  };
}

/**
 * A learner's replication progress as text. `undefined` when it has caught up, or when the status does not come from
 * the group's leader.
 */
export function catchUpText({ members, lastIndex, snapshotIndex }: GroupStatus, id: string): string | undefined {
  const member = members.find(({ node }) => node === id);
  if (member?.match === undefined || member.isCaughtUp === true) return undefined;
  const silentMs = member.silentMs ?? 0;
  if (silentMs > SILENT_MS) {
    return `waiting for ${id}, which has not responded for ${formatDuration(silentMs)}: is it running?`;
  }
  const share = lastIndex === 0 ? 100 : Math.floor((100 * member.match) / lastIndex);
  const what = member.match < snapshotIndex ? 'is receiving the snapshot, then the log' : 'is catching up';
  return `${id} ${what}: entry ${formatCount(member.match)} of ${formatCount(lastIndex)} (${share}%)`;
}

const ACTIONS: readonly Action[] = [
  {
    name: 'promote',
    description: 'Make a learner a voter. The command waits until the learner has caught up.',
    request: (admin, id, options) => admin.promoteDirector(id, options),
    doneText: (id) => `${id} is a voter now`,
  },
  {
    name: 'demote',
    description: 'Make a voter a learner.',
    request: (admin, id, options) => admin.demoteDirector(id, options),
    doneText: (id) => `${id} is a learner now`,
  },
  {
    name: 'remove',
    description:
      'Remove a director from the cluster, whether it is running or not. Its data directory cannot be used again.',
    request: (admin, id, options) => admin.removeDirector(id, options),
    doneText: (id) => `removed ${id}`,
  },
  {
    name: 'transfer',
    description: 'Make a voter the leader.',
    request: (admin, id, options) => admin.transferLeadership(id, options),
    doneText: (id) => `${id} is the leader now`,
  },
];
/** `GROUP_WAITING` is not retried, because it requires the operator to restart or ask the directors that it names. */
const RETRY: RetryPolicy = { backoff: { baseMs: 200, maxMs: 200 }, exceptions: { GROUP_WAITING: false } };
const INTERVAL_MS = 250;
const STATUS_TIMEOUT_MS = 2_000;
const SILENT_MS = 3_000;
