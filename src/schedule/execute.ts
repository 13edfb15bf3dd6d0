import { errorFields, linkSignals, messageOrCause, RpcError, waitAtMost } from '../base/index.js';
import type { WorkerHost } from '../worker/index.js';
import type { JobContext, ScheduleDefinition } from './definition.js';

export interface RunResult {
  readonly outcome: 'succeeded' | 'failed' | 'interrupted';
  readonly error?: string;
}

/**
 * Calls the handler of a schedule and enforces its timeout. Never rejects.
 *
 * @param context its signal is aborted when the run is interrupted
 * @param isInterrupted also true if that abort is overdue, because the process was paused
 */
export async function execute(
  { name, handler, timeoutMs, timetable, abandonRuns }: ScheduleDefinition,
  { clock, logger }: WorkerHost,
  context: JobContext,
  isInterrupted: () => boolean,
): Promise<RunResult> {
  const fields = { job: name, scheduledAt: context.scheduledAt.toISOString() };
  const timeout = new AbortController();
  const { signal, unlink } = linkSignals(context.signal, timeout.signal);
  const nowMs = Math.floor(clock.wallMs());
  const overdueMs = Math.max(OVERDUE_MS_MIN, (timetable.next(nowMs) ?? nowMs) - nowMs);
  const warn = (): void => logger.warn(fields, 'a schedule is still running and delays its next occurrence');
  const overdue = clock.setTimer(overdueMs, warn, { unref: true });
  try {
    const work = (async (): Promise<unknown> => await handler({ ...context, signal }))();
    if (!Number.isFinite(timeoutMs)) await work;
    else if (!(await waitAtMost(clock, timeoutMs, work))) {
      timeout.abort(RpcError.of('DEADLINE', `the run took more than ${timeoutMs} ms`));
      if (abandonRuns === false) await work;
      else if (!(await waitAtMost(clock, CLEANUP_MS, work))) {
        logger.warn({ ...fields, timeoutMs }, MAY_OVERLAP);
        const logEnd = (): void => logger.warn(fields, 'an abandoned run of a schedule has ended');
        work.then(logEnd, logEnd);
        throw RpcError.of('DEADLINE', `the run ignored its signal after ${timeoutMs} ms, and was abandoned`);
      }
    }
    // A handler may stop by returning, as with `while (!signal.aborted)`, so its work may be incomplete.
    signal.throwIfAborted();
    return { outcome: 'succeeded' };
  } catch (err) {
    const outcome = isInterrupted() ? 'interrupted' : 'failed';
    logger.error({ ...errorFields(err), ...fields, outcome }, 'a scheduled run did not succeed');
    return { outcome, error: messageOrCause(signal.aborted ? signal.reason : err).slice(0, ERROR_CHARS_MAX) };
  } finally {
    overdue.cancel();
    unlink();
  }
}

const MAY_OVERLAP =
  'a schedule is still running after its timeout and loses its claim, so the next run may overlap it: ' +
  'stop when the signal is aborted, or remove timeoutMs';
/** How long a handler that has timed out keeps its claim in order to clean up. */
const CLEANUP_MS = 5_000;
const OVERDUE_MS_MIN = 60_000;
const ERROR_CHARS_MAX = 1_000;
