import { LOSSES_MAX } from '../../../src/jobs/broker/suspects.js';
import { hasEnded } from '../../../src/jobs/protocol/status.js';
import type { History, Outcome, Submit } from './history.js';
import { isIdempotent, isPrivate, isRoot, type JobName, KEEP_MS, keyOf, resultOf } from './program.js';

/** Each yields its violations, and has a mutant in `mutants.ts`. */
export const INVARIANTS = {
  *"a result is a function of the job's input"({ outcomes }) {
    for (const { submit, result } of outcomes) {
      const expected = resultOf(submit.job.input);
      if (result !== undefined && result !== expected) yield `${describe(submit)} gave ${result}, not ${expected}`;
    }
  },

  *'a duplicate has the input of a stored job'(history) {
    for (const submit of history.submits) {
      if (submit.reply?.isDuplicate !== true) continue;
      // The submit of a killed worker may have stored its job without a reply.
      const isFirst = (other: Submit) => other.reply?.isDuplicate !== true && !hasConflicted(history, other);
      const { label } = submit.job.input;
      if (!history.submitsOf(submit.job).some((other) => isFirst(other) && other.job.input.label === label))
        yield `${describe(submit)} was accepted, but never stored`;
    }
  },

  *'a child that is not idempotent starts once'(history) {
    const runs = history.runs.filter(({ submit }) => !isIdempotent(submit.job));
    for (const [at, { submit, atMs }] of runs.entries()) {
      const earlier = runs.slice(0, at).findLast((run) => isSameChild(history, run.submit, submit));
      if (earlier === undefined) continue;
      const isRequested =
        earlier.submit === submit
          ? history.wasRequested(['retry'], history.lineageOf(submit.job), earlier.atMs, atMs)
          : history.wasRequested(['remove'], [submit.job], earlier.submit.atMs, atMs);
      if (!isRequested) yield `${describe(submit)} started at ${earlier.atMs} and ${atMs}`;
    }
  },

  *'a child is kept while its parent can run'(history) {
    for (const submit of history.submits) {
      if (submit.reply?.isDuplicate !== false) continue;
      const earlier = history.submits.findLast(
        (other) => isSameChild(history, other, submit) && other.atMs < submit.atMs && other.reply !== undefined,
      );
      if (earlier !== undefined && !history.wasRequested(['remove'], [submit.job], earlier.atMs, submit.reply.atMs)) {
        yield `${describe(submit)} was stored again`;
      }
    }
  },

  *"a child belongs to its root's submitter"(history) {
    for (const { job, operation, reason, atMs } of history.trespasses) {
      if (reason !== 'FORBIDDEN') yield `${operation} of ${keyOf(job)} at ${atMs} ended with ${reason ?? 'success'}`;
    }
  },

  *'only a client with the permission shortens retention'(history) {
    for (const { job, atMs } of history.expiries()) {
      const mayExpire = history.retentions.some(
        (retention) => retention.tenant === 'ann' && retention.method === job.method && retention.atMs <= atMs,
      );
      if (!mayExpire && isProtectedChild(history, job)) yield `${keyOf(job)} was gone at ${atMs}`;
    }
  },

  *'the program explains every failure'(history) {
    for (const outcome of history.outcomes) {
      const { submit, reason, atMs } = outcome;
      if (reason !== undefined && !isExplained(history, outcome)) yield `${reason} at ${atMs} for ${describe(submit)}`;
    }
  },

  *'every family ends'({ listings }) {
    for (const [key, { state }] of listings.at(-1)!.jobs) if (!hasEnded(state)) yield `${key} is ${state}`;
  },

  'nothing remains of deleted jobs': ({ leftovers }) => leftovers,
} satisfies Record<string, (history: History) => Iterable<string>>;

/** Whether only a root that `bob` may not access has ever asked for this job. */
export function isProtectedChild(history: History, job: JobName): boolean {
  // The id is not enough, because a public family may take the id of a child that the private one never submits.
  const roots = history.lineageOf(job).filter(isRoot);
  const hasPrivateRoot = roots.length > 0 && roots.every(isPrivate);
  return isPrivate(job) && !isRoot(job) && hasPrivateRoot && hasOneFamily(history, job);
}

function hasOneFamily(history: History, job: JobName): boolean {
  return history.lineageOf(job).every((member) => isRoot(member) || !history.isContested(member));
}

function isExplained(history: History, outcome: Outcome): boolean {
  const { submit, reason, atMs } = outcome;
  const { job } = submit;
  switch (reason) {
    case 'APPLICATION':
      return history.runs.some((run) => run.hasThrown && run.submit.job.input.label === job.input.label);
    case 'JOB_INTERRUPTED':
      return history.workerKillsMs.filter((killMs) => killMs <= atMs).length >= (isIdempotent(job) ? LOSSES_MAX : 1);
    case 'JOB_CANCELLED':
      return isCancellationExplained(history, outcome);
    case 'JOB_CLAIM_LOST':
      return wasParentCancelled(history, outcome);
    case 'JOB_UNKNOWN':
      return history.wasRequested(['remove'], [job], submit.atMs, atMs) || wasParentCancelled(history, outcome);
    case 'JOB_ID_CONFLICT':
      return isConflictExplained(history, submit);
    default:
      return false;
  }
}

/** A handler continues until its worker learns of the cancellation. */
function wasParentCancelled(history: History, { submit: { parent }, atMs }: Outcome): boolean {
  return (
    parent !== undefined && history.wasRequested(CANCELLING, history.lineageOf(parent.submit.job), parent.atMs, atMs)
  );
}

/** The cancellation of another parent is no cause, unless it came before this parent shared the job. */
function isCancellationExplained(history: History, outcome: Outcome): boolean {
  const { submit, atMs } = outcome;
  const { job, parent, reply } = submit;
  if (history.wasRequested(CANCELLING, [job], (parent?.submit ?? submit).atMs, atMs)) return true;
  if (wasParentCancelled(history, outcome)) return true;
  // A job that is not idempotent stays cancelled for a new submission of its parent.
  return (
    (!isIdempotent(job) || !hasOneFamily(history, job)) &&
    history.wasRequested(CANCELLING, history.lineageOf(job), 0, reply?.atMs ?? atMs)
  );
}

/**
 * The ended child of a parent's earlier submission is no obstacle, unless it is not idempotent, or its family has only expired and
 * its own children still run.
 */
function isConflictExplained(history: History, { job, atMs }: Submit): boolean {
  // Another submitter may own the id of a private job, whatever its input is.
  if (isPrivate(job) && !isRoot(job) && !isProtectedChild(history, job)) return true;
  const rivals = history.submitsOf(job).filter((other) => other.job.input.label !== job.input.label);
  if (rivals.length === 0) return false;
  const listed = history.listings.findLast((listing) => listing.atMs <= atMs)?.jobs.get(keyOf(job));
  if (!isIdempotent(job) || history.isContested(job) || listed === undefined || !hasEnded(listed.state)) return true;
  const lineage = history.lineageOf(job).map(keyOf);
  const needsRemoval = rivals.some((rival) => rival.job.input.children.length > 0);
  return needsRemoval && history.expiries().some((expiry) => lineage.includes(keyOf(expiry.job)));
}

function hasConflicted({ outcomes }: History, submit: Submit): boolean {
  return outcomes.some((each) => each.submit === submit && each.reason === 'JOB_ID_CONFLICT');
}

/** Whether one submission of a parent has made both submits, for the same child. */
function isSameChild(history: History, earlier: Submit, later: Submit): boolean {
  const parent = earlier.parent?.submit;
  if (parent === undefined || parent !== later.parent?.submit || keyOf(earlier.job) !== keyOf(later.job)) return false;
  return !mayBeRenewed(history, parent, earlier.atMs, later.atMs);
}

/** A succeeded job that has outlasted its retention runs again for a new parent, as if it had expired. */
function mayBeRenewed(history: History, stored: Submit, fromMs: number, toMs: number): boolean {
  const success = history.runs.find(({ submit, returnedAtMs = -1 }) => submit === stored && returnedAtMs >= fromMs);
  if (success?.returnedAtMs === undefined) return false;
  const expiryMs = success.returnedAtMs + KEEP_MS;
  return history
    .submitsOf(stored.job)
    .some(
      ({ parent, atMs, reply }) =>
        parent?.submit !== stored.parent?.submit && (reply?.atMs ?? toMs) >= expiryMs && atMs <= toMs,
    );
}

function describe({ job, parent, atMs }: Submit): string {
  return `${keyOf(job)} (submitted at ${atMs} by ${parent === undefined ? 'a client' : keyOf(parent.submit.job)})`;
}

const CANCELLING = ['cancel', 'remove'] as const;
