import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../../src/base/index.js';
import { type CallPlan, type Direction, MESSAGE_BYTES_MAX, MiB } from './plan.js';
import { bytesOf, Content, SOURCES, type Source } from './sources.js';

/** The caller's or the handler's side of one attempt. It produces one direction of the plan, and checks the other. */
export class CallSide {
  readonly progress: Progress = { state: 'running', sent: 0, received: 0 };
  private readonly plan: CallPlan;
  private readonly sends: Direction;
  private readonly reads: Direction;
  private readonly owner: SideOwner;
  private content: Content | undefined;

  constructor(plan: CallPlan, role: 'caller' | 'handler', owner: SideOwner) {
    this.plan = plan;
    this.sends = role === 'caller' ? 'request' : 'reply';
    this.reads = role === 'caller' ? 'reply' : 'request';
    this.owner = owner;
  }

  nextMessage(): Uint8Array {
    const message = payload(this.plan, this.sends, this.progress.sent);
    this.update({ sent: this.progress.sent + 1 });
    return message;
  }

  async *produce(): AsyncGenerator<Uint8Array> {
    const { messages, produceDelayMs } = this.plan[this.sends];
    while (this.progress.sent < messages) {
      yield this.nextMessage();
      if (produceDelayMs !== undefined) await sleep(produceDelayMs);
    }
  }

  /** Prepares the planned source, with its files in `dir`. Only those that use HTTP are asynchronous. */
  prepareSource(dir: string): Source | Promise<Source> {
    const { source } = this.plan[this.sends];
    if (source === undefined) return { open: () => this.produce() };
    this.content = new Content(payloads(this.plan, this.sends), dir);
    return SOURCES[source](this.content);
  }

  /** Waits for the source's listener or hash, and records a `fault` if the call has changed what that receives. */
  async checkObserver(): Promise<void> {
    if (this.content === undefined || (await this.content.observed)) return;
    this.update({ fault: `the listener or hash of the ${this.sends} source received wrong bytes` });
  }

  /** Reads at the planned pace. Records a `fault` if a message is wrong, or if the stream ends early without an error. */
  async read(source: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    const { plan, reads, progress } = this;
    if (plan[reads].source !== undefined) return await this.readContent(source);
    const { messages, readDelayMs, pauseAfter } = plan[reads];
    if (pauseAfter === 0) await this.pause();
    for await (const message of source) {
      if (Buffer.compare(message, payload(plan, reads, progress.received)) !== 0) {
        progress.fault ??= `${reads} message ${progress.received} (${message.length} B) differs from what was sent`;
      }
      this.update({ received: progress.received + 1 });
      if (progress.received === pauseAfter) await this.pause();
      if (readDelayMs !== undefined) await sleep(readDelayMs);
    }
    if (progress.received !== messages)
      this.update({ fault: `the ${reads} stream ended with a wrong number of messages` });
  }

  end(): void {
    this.update({ state: 'ended' });
  }

  /** Ignores the boundaries of messages. */
  private async readContent(messages: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<void> {
    const chunks: Uint8Array[] = [];
    for await (const message of messages) {
      chunks.push(bytesOf(message));
      this.update({ received: chunks.length });
    }
    const actual = Buffer.concat(chunks);
    const expected = Buffer.concat(payloads(this.plan, this.reads));
    if (actual.equals(expected)) return;
    this.update({
      fault: `the ${this.reads} stream ended with wrong content (${actual.length} of ${expected.length} B)`,
    });
  }

  private async pause(): Promise<void> {
    if (this.progress.state === 'ended') return;
    this.update({ state: 'paused' });
    await this.owner.resumed;
    if (this.progress.state === 'paused') this.update({ state: 'running' });
  }

  private update(change: Partial<Progress>): void {
    this.owner.onProgress(Object.assign(this.progress, change));
  }
}

export interface Progress {
  state: 'running' | 'paused' | 'ended';
  /** The number of messages that Flotilla has taken from the default producer. */
  sent: number;
  /** The number of messages that the reader has checked. */
  received: number;
  fault?: string;
}

interface SideOwner {
  /** Resolves when a paused reader may continue, or the call is cancelled. */
  readonly resumed: Promise<unknown>;
  onProgress(progress: Progress): void;
}

function payloads(plan: CallPlan, direction: Direction): Uint8Array[] {
  return Array.from({ length: plan[direction].messages }, (_, index) => payload(plan, direction, index));
}

/** A view of `NOISE` at an offset that depends on the message, so that misplaced bytes differ from the expected ones. */
function payload(plan: CallPlan, direction: Direction, index: number): Uint8Array {
  const start = new Prng(`${plan.id}/${direction}/${index}`).int(MiB);
  return NOISE.subarray(start, start + plan[direction].messageBytes);
}

/** Incompressible, and the same in every process. */
const NOISE = createHash('shake128', { outputLength: MESSAGE_BYTES_MAX + MiB }).digest();
