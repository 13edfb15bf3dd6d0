import type { Clock, Logger, Timer } from '../../base/index.js';

/**
 * Logs the changes of a worker's readiness, and publishes them in the registry. Each publication is a write that reaches
 * every client, so rapid changes are coalesced. Clients that act on an outdated record are corrected by the worker.
 */
export class ReadinessAnnouncer {
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly publish: () => void;
  private latest: string | undefined;
  /** Even a change that is reversed needs a publication, because a registration in between may have carried it. */
  private hasChanged = false;
  /** Runs while the next publication has to wait. */
  private timer: Timer | undefined;

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }, publish: () => void) {
    this.clock = clock;
    this.logger = logger;
    this.publish = publish;
  }

  /** @param reason why the worker is not ready; `undefined` if it is */
  announce(reason: string | undefined): void {
    if (reason === this.latest) return;
    if (reason === undefined) this.logger.info({}, 'the worker is ready again');
    else if (this.latest === undefined) this.logger.warn({ reason }, 'the worker is not ready, and takes no new work');
    else this.logger.info({ reason }, 'the worker is still not ready');
    this.latest = reason;
    this.hasChanged = true;
    if (this.timer === undefined) this.publishIfChanged();
  }

  close(): void {
    this.timer?.cancel();
  }

  private publishIfChanged(): void {
    this.timer = undefined;
    if (!this.hasChanged) return;
    this.hasChanged = false;
    this.publish();
    this.timer = this.clock.setTimer(PUBLISH_INTERVAL_MS, () => this.publishIfChanged(), { unref: true });
  }
}

const PUBLISH_INTERVAL_MS = 1_000;
