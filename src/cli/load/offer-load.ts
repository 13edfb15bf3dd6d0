import { RpcError } from '../../base/index.js';
import { DueTimes, type LoadTarget, TICK_MS } from './run-load.js';

/** A period of an open loop with a constant rate. */
export interface Phase {
  readonly ratePerSecond: number;
  readonly durationMs: number;
}

export type CallOutcome = 'successful' | 'shed' | 'timedOut' | 'failed' | 'unsent';

/** Times count from the start of the first phase. */
export interface EndedCall {
  readonly dueMs: number;
  readonly endMs: number;
  readonly outcome: CallOutcome;
}

export interface OfferTarget extends Omit<LoadTarget, 'record'> {
  /** A call that is due while this many are in flight ends as `unsent`. Sending it later would add load to the next phase. */
  readonly concurrency: number;
  readonly onEnd: (call: EndedCall) => void;
}

/**
 * Runs the phases of an open loop without a pause between them, so that each inherits the backlog of the previous one.
 * Resolves when the last call has ended.
 */
export async function offerLoad(phases: readonly Phase[], target: OfferTarget): Promise<void> {
  const { call, clock, signal, concurrency, onEnd } = target;
  const startMs = clock.nowMs();
  const elapsedMs = (): number => clock.nowMs() - startMs;
  const running = new Set<Promise<void>>();
  const send = (dueMs: number): void => {
    const end = (outcome: CallOutcome): void => {
      running.delete(sent);
      onEnd({ dueMs, endMs: elapsedMs(), outcome });
    };
    const sent = call().then(
      () => end('successful'),
      (error: unknown) => end(outcomeOf(error)),
    );
    running.add(sent);
  };
  let phaseStartMs = 0;
  for (const { ratePerSecond, durationMs } of phases) {
    const schedule = new DueTimes(phaseStartMs, ratePerSecond, durationMs);
    while (!signal.aborted) {
      const nowMs = elapsedMs();
      for (let dueMs = schedule.next(nowMs); dueMs !== undefined; dueMs = schedule.next(nowMs)) {
        if (running.size < concurrency) send(dueMs);
        else onEnd({ dueMs, endMs: nowMs, outcome: 'unsent' });
      }
      if (schedule.ended(nowMs)) break;
      await clock.sleep(Math.max(TICK_MS, Math.ceil(schedule.nextEventMs - elapsedMs())), signal);
    }
    phaseStartMs += durationMs;
  }
  await Promise.all(running);
}

function outcomeOf(error: unknown): CallOutcome {
  const { code, reason } = RpcError.from(error);
  if (reason === 'OVERLOADED') return 'shed';
  return code === 'DEADLINE_EXCEEDED' ? 'timedOut' : 'failed';
}
