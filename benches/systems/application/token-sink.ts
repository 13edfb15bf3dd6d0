import { setTimeout as sleep } from 'node:timers/promises';
import type { Burst } from '../../harness/burst.js';
import { machineMs } from '../../harness/child.js';
import { dueMsOf, type OpenTokens, type Token, type TokenSchedule } from './tokens.js';

/** Receives a client's token streams. Its methods reject if a stream fails, or a token is missing, repeated or reordered. */
export class TokenSink {
  /** For each stream, when the tokens arrived that `take` has not yet returned. */
  private readonly arrivalsMs: number[][];
  private readonly ended: Promise<unknown>;
  private readonly timeoutMs: number;
  private readonly errors: unknown[] = [];

  private constructor(open: OpenTokens, streams: number, timeoutMs: number) {
    this.timeoutMs = timeoutMs;
    this.arrivalsMs = Array.from({ length: streams }, () => []);
    this.ended = Promise.all(
      this.arrivalsMs.map((arrivalsMs, stream) =>
        open(stream, this.recorder(stream, arrivalsMs)).catch((error: unknown) => this.errors.push(error)),
      ),
    );
  }

  /**
   * Opens the streams, and resolves when each has delivered its first token.
   *
   * @param timeoutMs how long to wait for tokens that are due, here and in `waitFor`
   */
  static async open(open: OpenTokens, streams: number, timeoutMs = 60_000): Promise<TokenSink> {
    const sink = new TokenSink(open, streams, timeoutMs);
    await sink.waitFor(1);
    for (const arrivalsMs of sink.arrivalsMs) arrivalsMs.shift();
    return sink;
  }

  /** Resolves when every stream has this many tokens to take. It polls, so call it once they have been sent. */
  async waitFor(tokensPerStream: number): Promise<void> {
    const deadlineMs = machineMs() + this.timeoutMs;
    for (;;) {
      if (this.errors.length > 0) throw this.errors[0];
      const missing = this.arrivalsMs.reduce((sum, { length }) => sum + Math.max(0, tokensPerStream - length), 0);
      if (missing === 0) return;
      if (machineMs() > deadlineMs) throw new Error(`${missing} tokens did not arrive in ${this.timeoutMs} ms`);
      await sleep(1);
    }
  }

  /**
   * Removes the tokens of a schedule, after `waitFor`, and returns them as the calls of an open loop. Latency counts from
   * the time at which a token was due, so it includes the delay of a busy sender.
   */
  take(schedule: TokenSchedule): Burst {
    const { streams, tokensPerStream, startMs } = schedule;
    const endMs = dueMsOf(schedule, streams * tokensPerStream);
    const latenciesMs: number[] = [];
    let onTime = 0;
    let lastMs = startMs;
    for (const [stream, arrivalsMs] of this.arrivalsMs.entries()) {
      for (const [index, arrivalMs] of arrivalsMs.splice(0, tokensPerStream).entries()) {
        latenciesMs.push(arrivalMs - dueMsOf(schedule, index * streams + stream));
        if (arrivalMs <= endMs) onTime++;
        lastMs = Math.max(lastMs, arrivalMs);
      }
    }
    const calls = latenciesMs.length;
    return { calls, elapsedMs: lastMs - startMs, answeredPercent: (100 * onTime) / calls, latenciesMs };
  }

  /** Resolves when the worker has ended all streams. */
  async close(): Promise<void> {
    await this.ended;
    if (this.errors.length > 0) throw this.errors[0];
    const surplus = this.arrivalsMs.flat().length;
    if (surplus > 0) throw new Error(`${surplus} tokens arrived that were not scheduled`);
  }

  private recorder(stream: number, arrivalsMs: number[]): (token: Token) => void {
    let expected = 0;
    return ({ index }) => {
      if (index !== expected) this.errors.push(new Error(`stream ${stream} has token ${index} instead of ${expected}`));
      expected = index + 1;
      arrivalsMs.push(machineMs());
    };
  }
}
