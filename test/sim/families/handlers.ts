import { type Clock, pause } from '../../../src/base/index.js';
import { type CallContext, type Implementation, implement, RpcError } from '../../../src/index.js';
import { type Job, type JobCaller, jobs } from '../../../src/jobs/index.js';
import type { History, Outcome, Run, Submit } from './history.js';
import { BACKOFF_MS, Family, type PlannedJob, type Task } from './program.js';

/** Handlers that do what their task says, and record it. @param clockOf returns the clock of their worker's process */
export function familyHandlers(history: History, clockOf: () => Clock): Implementation {
  async function handle(task: Task, context: CallContext): Promise<string> {
    const submit = history.submits[Number(context.headers.tracestate)]!;
    const isFirst = !history.runs.some((run) => run.submit === submit);
    const run: Run = { submit, atMs: clockOf().nowMs(), hasThrown: false };
    history.runs.push(run);
    try {
      const children = task.children.map((child) => runChild(child, run, context));
      if (!task.failsFast) await Promise.allSettled(children);
      const results = await Promise.all(children);
      await pause(clockOf(), task.ms, context.signal);
      context.signal.throwIfAborted();
      if (isFirst && task.failure !== undefined) {
        throw new RpcError('ABORTED', 'planned failure', { retryable: task.failure === 'transient' });
      }
      run.returnedAtMs = clockOf().nowMs();
      return `${task.label}(${results})`;
    } catch (error) {
      run.hasThrown = true;
      throw error;
    }
  }

  async function runChild(job: PlannedJob, parent: Run, context: CallContext): Promise<string> {
    const clock = clockOf();
    const submit: Submit = { job, parent, atMs: clock.nowMs() };
    const record = (outcome: Pick<Outcome, 'result' | 'reason'>) =>
      history.outcomes.push({ submit, atMs: clock.nowMs(), ...outcome });
    try {
      const child = await sendSubmit(history, clock, context.client, submit, context);
      // Meanwhile, the child may end, expire or be replaced.
      await pause(clock, parent.submit.job.input.ms, context.signal);
      const result = await child.result();
      record({ result });
      return result;
    } catch (error) {
      if (!context.signal.aborted && !parent.hasThrown) record({ reason: RpcError.from(error).reason });
      // With a new error, each recorded reason is that of the child itself, and never of a descendant.
      throw new RpcError('ABORTED', 'a child has failed', { retryable: false });
    }
  }

  return implement(Family, {
    report: handle,
    safe: handle,
    once: handle,
    payroll: handle,
    ownSafe: handle,
    ownOnce: handle,
  });
}

/** Submits a job, and records the submit and its reply. */
export async function sendSubmit(
  history: History,
  clock: Clock,
  client: JobCaller,
  submit: Submit,
  parent?: CallContext,
): Promise<Job<string>> {
  const { method, id, input } = submit.job;
  // Any other header would make the leader treat identical children as different.
  const headers = { tracestate: String(history.submits.push(submit) - 1) };
  const job = await jobs(client).service(Family)[method](input, { id, headers, parent, backoffMs: BACKOFF_MS });
  submit.reply = { atMs: clock.nowMs(), isDuplicate: job.isDuplicate === true };
  return job;
}
