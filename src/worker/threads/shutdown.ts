import { type Clock, errorFields, type Logger, setLivenessTimer, type Timer } from '../../base/index.js';
import type { Death } from './death.js';
import type { PoolSettings } from './in-threads.js';
import type { ShutdownStep } from './messages.js';
import { EXIT_TIMEOUT_MS } from './runtimes.js';

export interface ShutdownHost {
  readonly settings: PoolSettings;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Supervises the orderly exit of an idle runner. Each step has its own timeout, so that a short `graceMs` loses no output,
 * and a long one is not spent on a runner that does not respond.
 */
export class Shutdown {
  /** Resolves when the runner has exited, or is overdue and must be killed. */
  readonly ended = Promise.withResolvers<void>();
  private readonly host: ShutdownHost;
  private readonly exit: () => void;
  private step: ShutdownStep | 'requested' | 'ended' = 'requested';
  private timer: Timer | undefined;

  /** @param exit lets the runner take its last step */
  constructor(host: ShutdownHost, exit: () => void) {
    this.host = host;
    this.exit = exit;
    this.killAfter(EXIT_TIMEOUT_MS, 'whose event loop is blocked');
  }

  /** The runner has reached `step`. */
  onStep(step: ShutdownStep): void {
    if (this.step === 'exit' || this.step === 'ended') return;
    const { settings } = this.host;
    this.step = step;
    switch (step) {
      case 'teardown':
        this.killAfter(settings.graceMs, 'whose teardown has not ended within graceMs');
        break;
      case 'output': {
        const warning = `a ${settings.kind} exits with unwritten output: stdout or stderr is read too slowly`;
        this.limit(outputTimeoutMs(settings), warning, () => this.onStep('exit'));
        break;
      }
      case 'exit':
        this.killAfter(EXIT_TIMEOUT_MS, 'that hangs in an exit listener or in native code');
        this.exit();
    }
  }

  onTeardownFailed(err: Error): void {
    const { module, kind } = this.host.settings;
    this.host.logger.error({ module, ...errorFields(err) }, `the teardown of a ${kind} has failed`);
  }

  onExit({ exitCode, summary, cause }: Death): void {
    const { module, kind } = this.host.settings;
    if (this.step !== 'ended' && exitCode !== 0) {
      this.host.logger.error(
        { module, ...errorFields(cause), detail: `it ${summary}` },
        `a ${kind} has crashed during its shutdown`,
      );
    }
    this.end();
  }

  private killAfter(timeoutMs: number, symptom: string): void {
    this.limit(timeoutMs, `killing a ${this.host.settings.kind} ${symptom}`, () => this.end());
  }

  private limit(timeoutMs: number, warning: string, onTimeout: () => void): void {
    const { clock, logger, settings } = this.host;
    this.timer?.cancel();
    this.timer = setLivenessTimer(clock, timeoutMs, () => {
      logger.warn({ module: settings.module, timeoutMs }, warning);
      onTimeout();
    });
  }

  private end(): void {
    this.step = 'ended';
    this.timer?.cancel();
    this.ended.resolve();
  }
}

/** How long a shutdown waits for the reader of stdout and stderr. */
export function outputTimeoutMs({ graceMs }: PoolSettings): number {
  return Math.max(graceMs, EXIT_TIMEOUT_MS);
}
