import { PassThrough, pipeline, Readable } from 'node:stream';
import { operationError, type RpcError } from '../../base/index.js';
import { hasLostFileStart } from './file-start.js';
import { FlowHold } from './flow-hold.js';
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
  private hasFlowed: boolean;
  private isPiped = false;
  /** Whether the latest pipe of this call began after data had gone to a listener or an earlier pipe. */
  private isPipeLate = false;

  constructor(stream: Readable) {
    this.stream = stream;
    this.hasFlowed = hasLostFileStart(stream);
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
    override(stream, 'pipe', (pipe) => (destination, options) => {
      this.isPipeLate = this.isInCall && this.hasFlowed && (this.isPiped || this.flowsToListener);
      this.isPiped = true;
      return pipe(destination, options);
    });
    // The iterator of a subclass may yield something other than the chunks, such as lines.
    if (stream instanceof Readable && stream[Symbol.asyncIterator] !== Readable.prototype[Symbol.asyncIterator]) return;
    override(stream, Symbol.asyncIterator, (iterate) => () => (this.isInCall ? this.checked(iterate) : iterate()));
  }

  get hasObjects(): boolean {
    const { readableObjectMode, _readableState, objectMode } = this.stream;
    return (readableObjectMode ?? _readableState?.objectMode ?? objectMode) === true;
  }

  /** @throws RpcError `INPUT_INVALID` if a reader that began now would miss data */
  requireWhole(): void {
    // A pipe of `streamx` takes data without an event.
    if ((this.hasFlowed && !this.isHandedOver) || this.stream._readableState?.pipeTo) throw missedError();
  }

  /** @throws RpcError `INPUT_INVALID` if the latest pipe has missed data */
  requireWholePipe(): void {
    if (this.isPipeLate) throw missedError();
  }

  private get flowsToListener(): boolean {
    return this.stream.readableFlowing === true && this.stream.listenerCount('data') > 0;
  }

  /** A listener that has paused the stream and left has taken its part on purpose. */
  private get isHandedOver(): boolean {
    const { stream } = this;
    return stream.readableFlowing === false && stream.listenerCount('data') === 0 && stream.readable;
  }

  private checked(iterate: () => StreamIterator): StreamIterator {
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
    const iterator = isLibraryStream(stream) && stream.listenerCount('data') > 0 ? iterateByPipe(stream) : iterate();
    override(iterator as AsyncIterator<unknown>, 'next', (next) => () => next().then(check));
    return iterator;
  }

  private sizeOf(chunk: unknown): number {
    return this.hasObjects ? 1 : ((chunk as Buffer | null)?.length ?? 1);
  }
}

/** The stream's own iterator would miss what flows to a `data` listener. */
function iterateByPipe(stream: Readable): StreamIterator {
  FlowHold.of(stream)?.release();
  const adapter = new PassThrough({ objectMode: true, highWaterMark: 1 });
  return pipeline(stream, adapter, () => undefined)[Symbol.asyncIterator]();
}

type StreamIterator = ReturnType<Readable[typeof Symbol.asyncIterator]>;

function missedError(): RpcError {
  return operationError('INPUT_INVALID', "a pipe, a 'data' listener or another reader has taken a part of this stream");
}

/** Where libraries keep what Node.js shows in public properties. */
interface StreamState {
  readonly objectMode?: boolean;
  readonly _readableState?: {
    readonly objectMode?: boolean;
    readonly endEmitted?: boolean;
    readonly pipeTo?: unknown;
  };
}
