import { machineMs } from '../../harness/child.js';
import { dueMsOf, type Token, type TokenSchedule, tokenOf } from './tokens.js';

interface Outlet {
  dueTokens: number;
  isEnded: boolean;
  wake: () => void;
}

/** Produces the tokens of all streams of a worker. One timer serves them all, so that the source costs little CPU time. */
export class TokenSource {
  private readonly outlets = new Map<number, Outlet>();

  /** The handler of every system. Yields token 0, and then those that `emit` releases, until `end`. */
  async *open(stream: number): AsyncGenerator<Token> {
    const outlet: Outlet = { dueTokens: 1, isEnded: false, wake: () => {} };
    this.outlets.set(stream, outlet);
    let index = 0;
    while (index < outlet.dueTokens || !outlet.isEnded) {
      if (index < outlet.dueTokens) {
        yield tokenOf(index++);
      } else {
        await new Promise<void>((resolve) => {
          outlet.wake = resolve;
        });
      }
    }
  }

  /** Releases each token when it is due, whether or not its stream has sent the previous one. Resolves after the last. */
  emit(schedule: TokenSchedule): Promise<void> {
    const total = schedule.streams * schedule.tokensPerStream;
    let sequence = 0;
    return new Promise((resolve) => {
      const timer = setInterval(() => {
        const nowMs = machineMs();
        while (sequence < total && dueMsOf(schedule, sequence) <= nowMs) this.release(sequence++ % schedule.streams);
        if (sequence < total) return;
        clearInterval(timer);
        resolve();
      }, 1);
    });
  }

  /** Ends all streams. */
  end(): void {
    for (const outlet of this.outlets.values()) {
      outlet.isEnded = true;
      outlet.wake();
    }
    this.outlets.clear();
  }

  private release(stream: number): void {
    const outlet = this.outlets.get(stream);
    if (outlet === undefined) return;
    outlet.dueTokens++;
    outlet.wake();
  }
}

/** The source of this process. */
export const tokenSource = new TokenSource();
