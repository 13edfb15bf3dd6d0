import { isReadable, Readable } from 'node:stream';
import { operationError, type RpcError } from '../../base/index.js';
import type { Messages } from '../stream-input.js';
import { override } from './override.js';
import { MessageQueue } from './queue.js';
import { hasMethod, isBuiltInIterator, isNodeStream, isWebStream } from './source-kinds.js';
import { StreamMeter } from './stream-meter.js';

/**
 * Decides whether an input has been used, so that no call takes the rest of it for the whole. It observes the input itself,
 * because an interceptor may read it through a wrapper.
 */
export class InputUse {
  /** The input that the program has passed to the call, for which an interceptor may have substituted this one. */
  origin: InputUse = this;
  /** Calls may share out objects, but not bytes. */
  hasOneReader: boolean;
  /** Set for a Node.js stream. */
  readonly meter: StreamMeter | undefined;
  private readonly input: Messages;
  /** Whether the input is known not to start again. Any other is rejected only if it turns out to be empty. */
  private readonly isOneShot: boolean;
  /** The number of reads that were observed. */
  private taken = 0;
  private isOpened = false;
  private isEmpty = false;
  /** Whether a failed call has read from it. */
  private isSpent = false;
  /** Whether a failed call has read from it or from its wrapper, and no retry has reached the end since. */
  private awaitsRetry = false;
  /** Whether a wrapper that was still waiting for a message has closed it after that call. */
  private isCutOff = false;

  private constructor(input: Messages) {
    this.input = input;
    this.isOneShot =
      isNodeStream(input) || isWebStream(input) || isBuiltInIterator(input) || input instanceof MessageQueue;
    if (isNodeStream(input)) this.meter = new StreamMeter(input);
    else if (hasMethod(input, 'next')) this.observeIterator(input as IterableIterator<unknown>);
    this.hasOneReader = this.meter?.hasObjects === false || isWebStream(input);
  }

  static of(input: Messages): InputUse {
    const use = uses.get(input) ?? new InputUse(input);
    uses.set(input, use);
    return use;
  }

  /** `undefined` unless the messages have been the input of a call. */
  static find(messages: Messages): InputUse | undefined {
    return uses.get(messages);
  }

  /** A number that grows when anything reads the input. */
  get progress(): number {
    const { input, taken } = this;
    if (isNodeStream(input)) return taken + (this.meter?.emitted ?? 0) + input.listenerCount('readable');
    const stream = input as unknown as Readable;
    if (!isWebStream(input) || !Readable.isDisturbed(stream)) return taken;
    return taken + (input.locked || !isReadable(stream) ? 2 : 1);
  }

  /** Whether a call has opened this very stream or iterator. */
  get isReused(): boolean {
    return this.isOpened && (this.isOneShot || hasMethod(this.input, 'next'));
  }

  /** @throws RpcError `INPUT_INVALID` if the input lacks messages */
  requireWhole(): void {
    if (this.isEmpty) return;
    if ((this.isSpent && this.isOneShot) || (this.isOpened && this.hasOneReader)) throw usedError();
    this.meter?.requireWhole();
  }

  /**
   * Call it when a call has ended without success.
   *
   * @param since the {@link progress} at its start
   * @param mayBeRetried false if its reader has left
   */
  onFailure(since: number, mayBeRetried: boolean): void {
    const { origin } = this;
    if (this.progress <= since || this.isEmpty) return;
    this.isSpent = true;
    if (origin !== this && isBuiltInIterator(origin.input)) origin.observeReturn();
    origin.awaitsRetry ||= mayBeRetried;
  }

  /**
   * Call it before the input is sent. Returns a function that observes each read.
   *
   * @throws RpcError `INPUT_INVALID`. So does a read, at the end of a retry that lacks messages.
   */
  open(reader: { readonly isTruncated: boolean }): (read: Read) => Read {
    const { origin } = this;
    const isRetry = origin.awaitsRetry;
    const isFirstReader = !this.isOpened || this.isEmpty;
    let hasMessage = false;
    this.requireWhole();
    this.isOpened = true;
    // The message of a pending read is lost too, unless the input starts again.
    if (this.isOneShot) this.taken += 1;
    const check = (result: IteratorResult<unknown>): IteratorResult<unknown> => {
      const isEnd = result?.done === true;
      if (isEnd && reader.isTruncated) return result;
      if (isEnd && isRetry && (!hasMessage || origin.isCutOff)) throw usedError();
      if (isEnd && isRetry) origin.awaitsRetry = false;
      if (!isEnd) this.taken += 1;
      hasMessage ||= !isEnd;
      this.isEmpty = !hasMessage && isFirstReader;
      origin.isEmpty = this.isEmpty;
      return result;
    };
    return (read) => (hasMessage && !isRetry ? read : read.then(check));
  }

  private observeIterator(iterator: Iterator<unknown>): void {
    override(iterator, 'next', (next) => (...args) => {
      this.taken += 1;
      return next(...args);
    });
  }

  private observeReturn(): void {
    override(this.input as IterableIterator<unknown>, 'return', (close) => (value) => {
      this.isCutOff = true;
      return close(value);
    });
  }
}

function usedError(): RpcError {
  return operationError(
    'INPUT_INVALID',
    'an earlier call has read this iterator or stream: create a new one for each call',
  );
}

export type Read = Promise<IteratorResult<unknown>>;

const uses = new WeakMap<object, InputUse>();
