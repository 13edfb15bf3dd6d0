import { type Clock, type Logger, RpcError, waitAtMost } from '../../base/index.js';

export interface RegistrationCounters {
  registrations: number;
  renewals: number;
  /** Attempts to register or to renew that failed. */
  failures: number;
}

/** What a worker reports about its registration: to the program, in metrics and in the log. */
export class RegistrationStatus {
  readonly counters: RegistrationCounters = { registrations: 0, renewals: 0, failures: 0 };
  isRegistered = false;
  lastError: RpcError | undefined;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly started = Promise.withResolvers<void>();
  /** Since when the worker has not been registered; `Infinity` after a warning. */
  private missingSinceMs: number;

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.clock = clock;
    this.logger = logger;
    this.missingSinceMs = clock.nowMs();
    this.started.promise.catch(() => undefined);
  }

  /** See `Registration.first`. @param directors named in the error */
  async first(timeoutMs: number, directors: { toString(): string }): Promise<void> {
    await waitAtMost(this.clock, timeoutMs, this.started.promise);
    if (this.counters.registrations > 0) return;
    const { lastError } = this;
    if (lastError?.reason === 'WORKER_ID_IN_USE') throw lastError;
    const why = lastError === undefined ? '' : `: ${lastError.message}`;
    const message = `no director accepted the registration within ${timeoutMs} ms (tried ${directors})${why}`;
    throw RpcError.of('CONNECT_FAILED', message, { cause: lastError });
  }

  /** Makes {@link first} fail, unless the worker has been registered. */
  failStart(error: RpcError): void {
    this.started.reject(error);
  }

  onConfirmed(counter: 'registrations' | 'renewals', director: string): void {
    if (!this.isRegistered) this.logger.info({ director }, 'registered');
    this.isRegistered = true;
    this.counters[counter] += 1;
    this.started.resolve();
  }

  /** An attempt has failed, but the lease is still valid. */
  onSetback(error: RpcError): void {
    this.counters.failures += 1;
    this.logger.debug({ error: error.message }, 'a call to the directors failed, trying again');
  }

  onDropped(worker: string): void {
    this.lose();
    this.logger.warn({ worker }, 'the director has dropped the registration: registering again');
  }

  /**
   * Warns when the registration is lost, and once more after the time of a normal start, because a wrong address must not
   * look like a slow one.
   */
  onFailure(error: RpcError, director: string): void {
    this.lastError = error;
    this.counters.failures += 1;
    const fields = { director, error: error.message };
    if (this.isRegistered) {
      this.lose();
      this.logger.warn(fields, 'registration lost');
      return;
    }
    const isOverdue = this.clock.nowMs() - this.missingSinceMs >= START_MS_USUAL;
    if (isOverdue) this.missingSinceMs = Number.POSITIVE_INFINITY;
    this.logger[isOverdue ? 'warn' : 'debug'](fields, 'not registered, trying again');
  }

  private lose(): void {
    this.isRegistered = false;
    this.missingSinceMs = this.clock.nowMs();
  }
}

/** Workers often start together with their directors, which then elect a leader first. */
const START_MS_USUAL = 3_000;
