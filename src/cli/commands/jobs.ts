import { type Command, InvalidArgumentError } from 'commander';
import { escapeText, formatDuration, nearest, RpcError } from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import {
  childrenOf,
  type Job,
  type JobBacklog,
  type JobChildrenOptions,
  type JobListOptions,
  type JobMethod,
  type JobQueueStatus,
  type JobSettingsChange,
  type JobSnapshot,
  type JobState,
  type Jobs,
  jobs,
} from '../../jobs/index.js';
import { JOB_STATES } from '../../jobs/protocol/index.js';
import { toJson } from '../../observability/index.js';
import { INTERNAL_PREFIX } from '../../rpc/index.js';
import { withClient } from '../connect-client.js';
import { CommandFailure, EXIT_OK, type Finish, UsageError } from '../failure.js';
import { durationWithUnit, oneOf, positiveNumber, wholeNumber } from '../input/flags.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatBytes, formatCount, formatTable, type TableColumn } from '../output/format.js';
import { CHILD_COLUMNS, formatJob, formatWait, JOB_COLUMNS } from '../output/format-job.js';
import { print, printError, printJson } from '../output/print.js';

export function addJobs(program: Command, finish: Finish): void {
  // This command consumes the connection flags of its subcommands, wherever they stand.
  const command = addConnect(program.command('jobs').description('List and control durable jobs.'));
  const add: AddCommand = (name, description) =>
    addConnect(command.command(name, { isDefault: name === 'list' }).description(description)).argument(
      name === 'list' ? '[METHOD]' : '<METHOD>',
      'SERVICE.METHOD',
    );
  const run: Run = (method, action) => finish(runJobs(command.opts(), method, action));
  addQueries(add, run);
  addChanges(add, run);
  addSettings(add, run);
}

type AddCommand = (name: string, description: string) => Command;
type Run = (method: string | undefined, action: Action) => Promise<void>;

function addQueries(add: AddCommand, run: Run): void {
  add('list', 'List the methods that have jobs, or the jobs of one, oldest first.')
    .option('--state <STATE>', `only jobs that are ${JOB_STATES.join(', ')} (default: all)`, oneOf(JOB_STATES))
    .option('--fairness-key <KEY>', 'only jobs with this fairness key (default: all)', nonEmptyKey)
    .option('--after <SEQUENCE>', 'continue a list after this job (default: from the start)', count)
    .option('--limit <N>', 'maximum number of jobs (default: all)', limit)
    .action((method: string | undefined, { state, fairnessKey, after, limit }: JobListOptions) => {
      if (method === undefined && (state ?? fairnessKey ?? after ?? limit) !== undefined)
        throw new UsageError('--state, --fairness-key, --after and --limit need a METHOD');
      return run(method, (all) =>
        method === undefined ? listQueues(all) : list(all.method(method), { state, fairnessKey, after, limit }),
      );
    });
  add('show', 'Show a job with its input, last attempts, first children, and progress, result or error.')
    .argument('<ID>', 'id of the job')
    .action((method: string, id: string) => run(method, (all) => show(all.method(method), id)));
  add('children', "List a job's direct children, by method and then oldest first.")
    .argument('<ID>', 'id of the parent')
    .option('--state <STATE>', `only children that are ${JOB_STATES.join(', ')} (default: all)`, oneOf(JOB_STATES))
    .option('--after <METHOD:SEQUENCE>', 'continue a list after this child (default: from the start)', childPosition)
    .option('--limit <N>', 'maximum number of children (default: all)', limit)
    .action((method: string, id: string, { state, after, limit }: JobChildrenOptions) =>
      run(method, (all) => listChildren(all.method(method).get(id), { state, after, limit })),
    );
}

function addChanges(add: AddCommand, run: Run): void {
  const changeSelected =
    (verb: Verb, usage: string) => (method: string, id: string | undefined, flags: SelectionFlags) => {
      const { all: state, fairnessKey } = flags;
      const hasFilter = state !== undefined || fairnessKey !== undefined;
      if (id !== undefined && !hasFilter) return run(method, (all) => change(all.method(method), id, verb));
      if (id === undefined && hasFilter) return run(method, (all) => changeAll(all.method(method), flags, verb));
      throw new UsageError(usage);
    };
  add('retry', 'Start a failed, interrupted or cancelled job again.')
    .argument('[ID]', 'id of the job')
    .option(
      '--all <STATE>',
      'retry all failed, interrupted or cancelled jobs (default: only ID)',
      oneOf(['failed', 'interrupted', 'cancelled']),
    )
    .option(
      '--fairness-key <KEY>',
      "retry this key's failed jobs, or those in the state of --all (default: any key)",
      nonEmptyKey,
    )
    .action(changeSelected('retry', 'give either an ID, or a filter such as --all failed or --fairness-key KEY'));
  add('cancel', 'Cancel a job, even if it is running.')
    .argument('[ID]', 'id of the job')
    .option(
      '--all <STATE>',
      'cancel all waiting, delayed or running jobs (default: only ID)',
      oneOf(['waiting', 'delayed', 'running']),
    )
    .option(
      '--fairness-key <KEY>',
      "cancel this key's unfinished jobs, or those in the state of --all (default: any key)",
      nonEmptyKey,
    )
    .action(changeSelected('cancel', 'give either an ID, or a filter such as --all waiting or --fairness-key KEY'));
  add('remove', 'Cancel and delete a job, which frees its id.')
    .argument('<ID>', 'id of the job')
    .action((method: string, id: string) => run(method, (all) => remove(all.method(method), id)));
}

function addSettings(add: AddCommand, run: Run): void {
  add('pause', 'Start no jobs of a method until it is resumed.').action((method: string) =>
    run(method, (all) => configure(all, method, { paused: true })),
  );
  add('resume', 'Resume a paused method.').action((method: string) =>
    run(method, (all) => configure(all, method, { paused: false })),
  );
  add('configure', "Set and show the rate limit and retention of a method's jobs.")
    .option('--rate <N>', 'starts per second; 0 for no limit (default: unchanged)', (text) =>
      text === '0' ? 0 : positiveNumber(1_000_000)(text),
    )
    .option('--keep <DURATION>', 'how long ended jobs are kept, from 30s (default: unchanged)', durationWithUnit)
    .option('--keep-count <N>', 'how many successes are kept, and how many other outcomes (default: unchanged)', count)
    .action((method: string, { rate, keep, keepCount }) =>
      run(method, (all) => configure(all, method, { ratePerSecond: rate, keepMs: keep, keepCount })),
    );
}

/** An unset shell variable must not select the jobs of all keys. */
function nonEmptyKey(text: string): string {
  if (text === '') throw new InvalidArgumentError('A fairness key cannot be empty.');
  return text;
}

function childPosition(text: string): JobChildrenOptions['after'] {
  const [, method, sequence] = /^(.+):(\d+)$/.exec(text) ?? [];
  if (method === undefined || sequence === undefined) {
    throw new InvalidArgumentError("Give a child's method and sequence, such as books.render:17.");
  }
  return { method, sequence: count(sequence) };
}

interface SelectionFlags {
  readonly all?: JobState;
  readonly fairnessKey?: string;
}

type Verb = 'retry' | 'cancel';
type Answer = readonly [json: unknown, text: string];
type Action = (all: Jobs) => Promise<Answer>;

async function runJobs(flags: ConnectFlags, method: string | undefined, action: Action): Promise<number> {
  const [json, text] = await withClient(flags, {}, async (client) => {
    if (method !== undefined) await warnIfUnknown(client, method);
    return await action(jobs(client));
  });
  if (flags.json) printJson(json);
  else print(text);
  return EXIT_OK;
}

/** An unknown method is not an error, because a method may be paused or configured before it is deployed. */
async function warnIfUnknown(client: ClusterClient, method: string): Promise<void> {
  const served = client.workers().flatMap(({ methods }) => methods.map(({ name }) => name));
  if (served.includes(method)) return;
  // Settings alone prove nothing: an earlier command with the same typo may have stored them.
  const withJobs = (await jobs(client).queues())
    .filter(({ counts }) => JOB_STATES.some((state) => counts[state] > 0))
    .map((queue) => queue.method);
  if (withJobs.includes(method)) return;
  const known = [...new Set([...served, ...withJobs])].filter((name) => !name.startsWith(INTERNAL_PREFIX));
  const similar = nearest(method, known);
  const advice = similar === undefined ? 'check its name' : `did you mean ${similar}?`;
  printError(escapeText(`flotilla: warning: ${method} has no jobs yet, and no worker serves it; ${advice}`));
}

async function listQueues(all: Jobs): Promise<Answer> {
  const queues = await all.queues();
  if (queues.length === 0) return [queues, 'No method that you may call has jobs.'];
  const backlogs = queues.flatMap(({ method, backlog = [] }) => backlog.map((reason) => ({ method, ...reason })));
  const reasons = backlogs.length === 0 ? '' : `\n\n${formatTable(BACKLOG_COLUMNS, backlogs)}`;
  return [queues, formatTable(QUEUE_COLUMNS, queues) + reasons];
}

async function list(method: JobMethod, options: JobListOptions): Promise<Answer> {
  const page = await method.list(options);
  const more = page.length === options.limit ? `\nFor more, add --after ${page.at(-1)?.sequence}` : '';
  return [
    page,
    page.length === 0
      ? 'No such jobs. `flotilla jobs` lists the methods that have some.'
      : formatTable(JOB_COLUMNS, page) + more,
  ];
}

async function listChildren(parent: Job, options: JobChildrenOptions): Promise<Answer> {
  const page = await childrenOf(parent, options);
  const last = page.at(-1);
  if (last === undefined) return [page, 'No such children.'];
  const more = page.length === options.limit ? `\nFor more, add --after ${last.method}:${last.sequence}` : '';
  return [page, formatTable(CHILD_COLUMNS, page) + more];
}

async function show(method: JobMethod, id: string): Promise<Answer> {
  const job = method.get(id);
  const status = await statusOf(method, id);
  const input = status.state === 'succeeded' ? undefined : await orWarn(job.input(), 'the input is not shown');
  const found = (await orWarn(childrenOf(job, { limit: SHOWN_CHILDREN + 1 }), 'children are not shown')) ?? [];
  const text = formatJob(status, input);
  if (found.length === 0) return [{ ...status, input }, text];
  const children = found.slice(0, SHOWN_CHILDREN);
  const hasMoreChildren = found.length > SHOWN_CHILDREN;
  const title = hasMoreChildren
    ? `first ${SHOWN_CHILDREN} children (\`flotilla jobs children\` lists all)`
    : 'children';
  return [
    { ...status, input, children, hasMoreChildren },
    `${text}\n\n${title}:\n${formatTable(CHILD_COLUMNS, children)}`,
  ];
}

/** The status is still shown if this client may not read another part of the job. */
async function orWarn<Part>(reading: Promise<Part>, warning: string): Promise<Part | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    printError(`flotilla: ${warning}: ${escapeText(error.message)}`);
    return undefined;
  }
}

async function statusOf(method: JobMethod, id: string): Promise<JobSnapshot> {
  const job = method.get(id);
  const status = await job.status();
  if (status === undefined) throw new CommandFailure(`${job.method} has no job ${toJson(id)}, or it has expired`);
  return status;
}

async function change(method: JobMethod, id: string, verb: Verb): Promise<Answer> {
  if (!(await method.get(id)[verb]()))
    throw new CommandFailure(`cannot ${verb} a job whose state is ${(await statusOf(method, id)).state}`);
  return changed(verb, 1);
}

async function changeAll(method: JobMethod, { all: state, fairnessKey }: SelectionFlags, verb: Verb): Promise<Answer> {
  const filter = fairnessKey === undefined ? { state } : { state, fairnessKey };
  return changed(verb, await (verb === 'retry' ? method.retryAll(filter) : method.cancelAll(filter)));
}

function changed(verb: Verb, total: number): Answer {
  const amount = `${formatCount(total)} ${total === 1 ? 'job' : 'jobs'}`;
  return verb === 'retry' ? [{ retried: total }, `Retried ${amount}.`] : [{ cancelled: total }, `Cancelled ${amount}.`];
}

async function remove(method: JobMethod, id: string): Promise<Answer> {
  await statusOf(method, id);
  await method.get(id).remove();
  return [{ removed: 1 }, 'Removed 1 job.'];
}

async function configure(all: Jobs, method: string, changes: JobSettingsChange): Promise<Answer> {
  const settings = await all.method(method).configure(changes);
  const { paused, ratePerSecond, keepMs, keepCount } = settings;
  const rate = ratePerSecond === 0 ? 'no rate limit' : `at most ${ratePerSecond} starts per second`;
  const kept = `keeps ${formatCount(keepCount)} ended jobs for ${formatDuration(keepMs)}`;
  return [settings, `${method}: ${paused ? 'paused' : 'active'}, ${rate}, ${kept}`];
}

const count = wholeNumber(0, Number.MAX_SAFE_INTEGER);
const limit = wholeNumber(1, Number.MAX_SAFE_INTEGER);
const SHOWN_CHILDREN = 20;
const QUEUE_COLUMNS: readonly TableColumn<JobQueueStatus>[] = [
  { title: 'METHOD', value: ({ method }) => method },
  ...JOB_STATES.map(
    (state): TableColumn<JobQueueStatus> => ({
      title: state.toUpperCase(),
      value: ({ counts }) => formatCount(counts[state]),
      align: 'right',
    }),
  ),
  { title: 'SIZE', value: ({ bytes }) => formatBytes(bytes), align: 'right' },
  { title: 'RATE LIMIT', value: ({ paused, ratePerSecond: rate }) => (paused ? 'paused' : String(rate || '-')) },
];
const BACKLOG_COLUMNS: readonly TableColumn<JobBacklog & { readonly method: string }>[] = [
  { title: 'METHOD', value: ({ method }) => method },
  { title: 'JOBS', value: (backlog) => formatCount(backlog.jobs), align: 'right' },
  { title: 'WAIT BECAUSE', value: formatWait },
];
