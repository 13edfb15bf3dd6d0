import type { Clock, Timer } from '../../../base/index.js';

/**
 * Says when a log is to be sealed: half a second to a second after its last write.
 *
 * Only a later record proves that a write was durable. Without one, recovery takes damage to the last write for an unfinished
 * write and removes it, although it may have been acknowledged (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based
 * Storage", FAST 2018). The last write of an idle log would stay in that danger for ever.
 */
export class SealTimer {
  private readonly clock: Clock;
  private readonly seal: () => void;
  private timer: Timer | undefined;
  private wasWritten = false;

  constructor(clock: Clock, seal: () => void) {
    this.clock = clock;
    this.seal = seal;
  }

  /** Call this after each write that is no seal. A busy log sets two timers a second. */
  noteWrite(): void {
    if (this.timer !== undefined) this.wasWritten = true;
    else this.timer = this.clock.setTimer(IDLE_MS, this.look, { unref: true });
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  private readonly look = (): void => {
    const { wasWritten } = this;
    this.timer = undefined;
    this.wasWritten = false;
    if (wasWritten) this.noteWrite();
    else this.seal();
  };
}

const IDLE_MS = 500;
