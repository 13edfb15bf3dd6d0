import type { Readable } from 'node:stream';
import { operationError, type RpcError } from '../../base/index.js';
import { override } from './override.js';
import { isLibraryStream } from './source-kinds.js';

/** Counts what a Node.js stream emits, without a listener that would make it flow. An iteration that misses a part of it fails. */
export class StreamMeter {
  /** In bytes or objects, less what a reader has put back. */
  emitted = 0;
  /** False once the program has the stream back, and may read it as it likes. */
  isInCall = true;
  private readonly stream: Readable & StreamState;
  /** Whether it has emitted data that no reader had asked for. */
  private hasFlowed = false;

  constructor(stream: Readable) {
    this.stream = stream;
    override(stream, 'emit', (emit) => (event: string | symbol, ...args: unknown[]) => {
      if (event === 'data') {
        this.emitted += this.sizeOf(args[0]);
        this.hasFlowed ||= stream.readableFlowing === true || stream.readableFlowing === undefined;
      }
      return emit(event, ...args);
    });
    override(stream, 'unshift', (unshift) => (chunk, encoding) => {
      this.emitted -= this.sizeOf(chunk);
      this.hasFlowed = false;
      return unshift(chunk, encoding);
    });
    override(stream, Symbol.asyncIterator, (iterate) => () => (this.isInCall ? this.checked(iterate) : iterate()));
  }

  get hasObjects(): boolean {
    const { readableObjectMode, _readableState, objectMode } = this.stream;
    return (readableObjectMode ?? _readableState?.objectMode ?? objectMode) === true;
  }

  /** @throws RpcError `INPUT_INVALID` if a reader that began now would miss data */
  requireWhole(): void {
    const { stream } = this;
    // A listener that has paused the stream and left has taken its part on purpose.
    const isHandedOver = stream.readableFlowing === false && stream.listenerCount('data') === 0 && stream.readable;
    // A pipe of `streamx` takes data without an event.
    if ((this.hasFlowed && !isHandedOver) || stream._readableState?.pipeTo) throw missedError();
  }

  private checked<Iterator extends AsyncIterator<unknown>>(iterate: () => Iterator): Iterator {
    const { stream } = this;
    this.requireWhole();
    let delivered = this.emitted;
    const check = (result: IteratorResult<unknown>): IteratorResult<unknown> => {
      if (result.done !== true) delivered += this.sizeOf(result.value);
      else if (this.emitted > delivered && (!this.hasObjects || this.hasFlowed)) throw missedError();
      else if (isLibraryStream(stream) && stream.destroyed && stream._readableState?.endEmitted === false) {
        throw operationError('INPUT_INVALID', 'the stream was destroyed before its end');
      }
      return result;
    };
    const iterator = iterate();
    override(iterator as AsyncIterator<unknown>, 'next', (next) => () => next().then(check));
    return iterator;
  }

  private sizeOf(chunk: unknown): number {
    return this.hasObjects ? 1 : ((chunk as Buffer | null)?.length ?? 1);
  }
}

function missedError(): RpcError {
  return operationError('INPUT_INVALID', "a pipe, a 'data' listener or another reader has taken a part of this stream");
}

/** Where libraries keep what Node.js shows in public properties. */
interface StreamState {
  readonly objectMode?: boolean;
  readonly _readableState?: { readonly objectMode?: boolean; readonly endEmitted?: boolean; readonly pipeTo?: unknown };
}
