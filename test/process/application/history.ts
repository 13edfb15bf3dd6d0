import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../../src/base/index.js';
import { type ClusterClient, RpcError } from '../../../src/index.js';
import { isDefect } from '../../support/defects.js';
import type { Deployment } from './deployment.js';
import type { EventName } from './events.js';

/** Starts the clients of one feature. The function that it returns checks their history when they have stopped. */
export type Feature = (world: {
  readonly deployment: Deployment;
  readonly client: ClusterClient;
  readonly history: History;
}) => Promise<() => unknown>;

export interface Operation<Result> {
  readonly id: string;
  readonly result?: Result;
  readonly error?: RpcError;
}

/** Calls outlast every outage, so that no deadline excuses a failure. */
export const PATIENT = { timeoutMs: 300_000, waitForReady: true };

/** What the clients have seen, and during which event. */
export class History {
  /** An event lasts until every activity has recovered from it. */
  event: EventName | 'start' = 'start';
  readonly violations: string[] = [];
  /** The outcomes of the current event. */
  counts = { succeeded: 0, failed: 0 };
  private readonly stopping = new AbortController();
  readonly stopped: AbortSignal = this.stopping.signal;
  /** For each activity, when its latest success began. */
  private readonly progress: { name: string; lastMs(): number }[] = [];
  private readonly loops: Promise<void>[] = [];
  private nextId = 0;

  /** Repeats an operation until the end. It may fail only during the events in `mayFailIn`, and never by a defect. */
  repeat<Result>(name: string, mayFailIn: readonly EventName[], operate: (id: string) => Promise<Result>) {
    const operations: Operation<Result>[] = [];
    let lastMs = 0;
    this.track(name, () => lastMs);
    const loop = async () => {
      for (; !this.stopped.aborted; await sleep(500)) {
        const [id, startedMs] = [`${name} ${++this.nextId}`, Date.now()];
        try {
          operations.push({ id, result: await operate(id) });
          lastMs = startedMs;
          this.counts.succeeded += 1;
        } catch (error) {
          operations.push({ id, error: RpcError.from(error) });
          this.counts.failed += 1;
          if (isDefect(error) || !mayFailIn.some((event) => event === this.event)) this.fail(name, error);
        }
      }
    };
    this.loops.push(loop());
    return operations;
  }

  /** Returns the receiver of a subscription, which must get 1, 2, 3 and so on through every event. */
  subscription(name: string): (message: unknown) => void {
    let [last, lastMs]: [unknown, number] = [0, 0];
    this.track(name, () => lastMs);
    return (message) => {
      if (message !== Number(last) + 1) this.fail(name, `received ${message} after ${last}`);
      [last, lastMs] = [message, Date.now()];
    };
  }

  async follow(name: string, stream: AsyncIterable<number>): Promise<void> {
    const receive = this.subscription(name);
    try {
      for await (const message of stream) receive(message);
      this.fail(name, 'ended');
    } catch (error) {
      if (!this.stopped.aborted) this.fail(name, error);
    }
  }

  track(name: string, lastMs: () => number): void {
    this.progress.push({ name, lastMs });
  }

  fail(name: string, error: unknown): void {
    const reason = error instanceof RpcError ? `${error.reason}: ` : '';
    this.violations.push(`${new Date().toISOString()} ${this.event}: ${name}: ${reason}${messageOf(error)}`);
  }

  /** Waits until every activity has succeeded with something that began after now. Returns the slowest one. */
  async recovered(): Promise<string> {
    const sinceMs = Date.now();
    for (let slowest = ''; ; await sleep(100)) {
      const waiting = this.progress.filter(({ lastMs }) => lastMs() < sinceMs).map(({ name }) => name);
      if (waiting[0] === undefined) return slowest;
      if (Date.now() > sinceMs + STUCK_MS) throw new Error(`no progress: ${[...new Set(waiting)].join(', ')}`);
      slowest = waiting[0];
    }
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    await Promise.all(this.loops);
  }
}

const STUCK_MS = 90_000;
