import type { Clock } from '../../../src/base/index.js';
import type { EngineParts } from './sim-engine.js';

/** A clock that runs at the member's own rate. */
export class MemberClock implements Clock {
  private readonly parts: EngineParts;

  constructor(parts: EngineParts) {
    this.parts = parts;
  }

  nowMs(): number {
    return this.parts.nowMs();
  }

  wallMs(): number {
    return this.parts.process.wallMs();
  }

  setTimer(delayMs: number, fire: () => void): ReturnType<Clock['setTimer']> {
    const { process, worldMsUntil, nowMs } = this.parts;
    return process.setTimer(worldMsUntil(nowMs() + Math.max(0, delayMs)) + 0.001, fire);
  }

  /** Required by `deferringWith`. */
  defer(run: () => void): void {
    this.parts.process.setTimer(0, run);
  }
}
