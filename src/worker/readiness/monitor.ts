import { type Clock, deferred, formatDuration, isError, messageOf, pause, waitAtMost } from '../../base/index.js';
import type { Implementation } from '../../rpc/index.js';
import type { UnreadyCauses } from './causes.js';
import { type HealthCheck, isReadiness, type ReadinessSource } from './readiness.js';

/** Runs the health checks among the services of a worker or runner, and follows their declarations. */
export class ReadinessMonitor {
  readonly causes: UnreadyCauses;
  /** Resolves when every check has its first result. Until then, each counts as failed. */
  readonly checked: Promise<unknown>;
  private readonly clock: Clock;
  private readonly closing = new AbortController();
  private readonly onClose = new Set<() => void>();

  constructor(services: readonly Implementation[], causes: UnreadyCauses, clock: Clock) {
    this.causes = causes;
    this.clock = clock;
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
    const report = (owner: object, reason: string | undefined): void =>
      this.causes.set(owner, reason === undefined ? undefined : `${name}: ${reason}`);
    this.onClose.add(source.onDeclared(() => report(source, source.declared)));
    report(source, source.declared);
    if (healthCheck === undefined) return;
    const first = deferred<void>();
    report(healthCheck, 'the first health check has not ended');
    void this.checkRepeatedly(healthCheck, (failure) => {
      report(healthCheck, failure);
      first.resolve();
    });
    await first.promise;
  }

  private async checkRepeatedly(health: HealthCheck, onResult: (failure: string | undefined) => void): Promise<void> {
    const { signal } = this.closing;
    while (!signal.aborted) {
      const running = new AbortController();
      const abort = (): void => running.abort(new Error('the worker is closed'));
      this.onClose.add(abort);
      const outcome = failureOf(health, running.signal);
      const isInTime = await this.endsInTime(outcome, health.timeoutMs);
      const failure = isInTime ? await outcome : `the health check took more than ${formatDuration(health.timeoutMs)}`;
      if (signal.aborted) return;
      onResult(failure);
      if (!isInTime) running.abort(new Error(failure));
      // More checks would only add load to whatever this one is waiting for.
      await outcome;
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

/** Runs a check. Never rejects. */
async function failureOf({ check }: HealthCheck, signal: AbortSignal): Promise<string | undefined> {
  try {
    return (await check({ signal })) === false ? FAILED : undefined;
  } catch (thrown) {
    return describe(thrown);
  }
}

function describe(thrown: unknown): string {
  try {
    const message = String(messageOf(thrown ?? '')) || FAILED;
    // The message of a failed `fetch` says nothing without its cause.
    const cause = isError(thrown) && isError(thrown.cause) ? thrown.cause.message : '';
    return message.includes(cause) ? message : `${message}: ${cause}`;
  } catch {
    // An object without a prototype has no text.
    return FAILED;
  }
}

const FAILED = 'the health check has failed';
const TIMEOUT_STEPS = 20;
