import { type Clock, describeThrown, formatDuration, type Logger, pause, waitAtMost } from '../../base/index.js';
import type { Implementation } from '../../rpc/index.js';
import type { UnreadyCauses } from './causes.js';
import { type HealthCheck, isReadiness, type ReadinessSource } from './readiness.js';

/** Runs the health checks among the services of a worker or runner, and follows their declarations. */
export class ReadinessMonitor {
  readonly causes: UnreadyCauses;
  /** Resolves when every check has its first result. Until then, each counts as failed. */
  readonly checked: Promise<unknown>;
  private readonly clock: Clock;
  private readonly onCause: OnCause | undefined;
  private readonly closing = new AbortController();
  private readonly onClose = new Set<() => void>();

  constructor(services: readonly Implementation[], causes: UnreadyCauses, clock: Clock, onCause?: OnCause) {
    this.causes = causes;
    this.clock = clock;
    this.onCause = onCause;
    const sources = new Set(services.filter(isReadiness).map(({ readinessSource }) => readinessSource));
    this.checked = Promise.all([...sources].map((source) => this.follow(source)));
  }

  /** Aborts the running checks, and leaves the causes as they are. Idempotent. */
  close(): void {
    this.closing.abort();
    for (const stop of this.onClose) stop();
    this.onClose.clear();
  }

  /** Resolves with the first result of its check. */
  private async follow(source: ReadinessSource): Promise<void> {
    const { name, healthCheck } = source;
    const reportDeclared = this.reporter(name, source);
    const onDeclared = (): void => {
      const { declared: reason, declaredCause: cause } = source;
      reportDeclared(reason === undefined ? undefined : { reason, cause });
    };
    this.onClose.add(source.onDeclared(onDeclared));
    onDeclared();
    if (healthCheck === undefined) return;
    const first = Promise.withResolvers<void>();
    const report = this.reporter(name, healthCheck);
    report({ reason: 'the first health check has not ended' });
    void this.checkRepeatedly(healthCheck, (failure) => {
      report(failure);
      first.resolve();
    });
    await first.promise;
  }

  /** A cause is passed on only when it changes, not after every check. */
  private reporter(name: string, owner: object): (failure: Failure | undefined) => void {
    let lastCause: string | undefined;
    return (failure) => {
      this.causes.set(owner, failure && `${name}: ${failure.reason}`, name);
      const cause = failure?.cause;
      if (cause && cause !== lastCause) this.onCause?.(name, cause);
      lastCause = cause;
    };
  }

  private async checkRepeatedly(health: HealthCheck, onResult: (failure: Failure | undefined) => void): Promise<void> {
    const { signal } = this.closing;
    while (!signal.aborted) {
      const running = new AbortController();
      const abort = (): void => running.abort(new Error('the worker is closed'));
      this.onClose.add(abort);
      const outcome = failureOf(health, running.signal);
      const isInTime = await this.endsInTime(outcome, health.timeoutMs);
      const failure = isInTime
        ? await outcome
        : { reason: `the health check took more than ${formatDuration(health.timeoutMs)}` };
      if (signal.aborted) return;
      onResult(failure);
      // A late check is abandoned, because it may never end, like a query on a dead connection.
      if (!isInTime) running.abort(new Error(failure?.reason));
      this.onClose.delete(abort);
      await pause(this.clock, health.intervalMs, signal);
    }
  }

  /** Waits in steps, so that a handler that blocks the event loop does not use up the time of a check. */
  private async endsInTime(outcome: Promise<unknown>, timeoutMs: number): Promise<boolean> {
    for (let step = 0; step < TIMEOUT_STEPS; step += 1) {
      if (await waitAtMost(this.clock, timeoutMs / TIMEOUT_STEPS, outcome, this.closing.signal)) return true;
    }
    return false;
  }
}

/** Logs the error behind a reason. Every client can read a reason, so it never has an error's text. */
export function logCause(logger: Logger): OnCause {
  return (name, cause) => logger.warn({ readiness: name, cause }, 'an error has made the worker unready');
}

type OnCause = (name: string, cause: string) => void;

interface Failure {
  readonly reason: string;
  /** The description of the error with all its causes. */
  readonly cause?: string | undefined;
}

/** Runs a check. Never rejects. */
async function failureOf({ check }: HealthCheck, signal: AbortSignal): Promise<Failure | undefined> {
  try {
    const result = await check({ signal });
    const response = result as Partial<Response> | undefined;
    if (response?.ok === false) return { reason: FAILED, cause: `a response with status ${response.status}` };
    return result === false ? { reason: FAILED } : undefined;
  } catch (thrown) {
    return { reason: FAILED, cause: describeThrown(thrown ?? '') };
  }
}

const FAILED = 'the health check has failed';
const TIMEOUT_STEPS = 20;
