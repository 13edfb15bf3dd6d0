import type { Readable } from 'node:stream';
import { override } from './override.js';
import { hasMethod, isNodeStream } from './source-kinds.js';

/**
 * Keeps a Node.js stream from flowing until its reader is ready, because what it emits before is lost to that reader. Listeners
 * and pipes get each chunk when the reader does.
 *
 * `pause` is not enough: a pipe that drains and a child process that exits both call `resume`. A `readable` listener is too much:
 * it reads ahead, and blocks the pipe of an interceptor.
 */
export class FlowHold {
  /** Whether the next `data` listener or pipe ends the hold. An interceptor may read the stream in that way. */
  expectsReader = false;
  private readonly stream: Readable;
  private isHeld = false;
  private wouldFlow = false;

  private constructor(stream: Readable) {
    this.stream = stream;
    stream.on('newListener', (event) => {
      if (event === 'data' && this.expectsReader) this.release();
    });
    override(stream, 'resume', (resume) => () => {
      // A reader may need no listener. But a child process resumes its sockets when it exits, and reads nothing.
      if (this.expectsReader && stream.listenerCount('data') === 0 && !hasMethod(stream, 'unref')) this.release();
      this.wouldFlow = this.isHeld;
      return this.isHeld ? stream : resume();
    });
  }

  /** `undefined` for other kinds of messages. */
  static of(messages: unknown): FlowHold | undefined {
    if (!isNodeStream(messages)) return undefined;
    if (!holds.has(messages)) holds.set(messages, new FlowHold(messages));
    return holds.get(messages);
  }

  /** Whether the stream is stopped only because it was held. */
  get isInterrupted(): boolean {
    return this.wouldFlow && this.stream.readableFlowing !== false;
  }

  hold(expectsReader: boolean): void {
    const { stream } = this;
    this.isHeld = true;
    this.expectsReader = expectsReader;
    if (!(stream.readableFlowing ?? stream.listenerCount('data') > 0)) return;
    this.wouldFlow = true;
    // In the initial state, unlike after `pause`, a new listener asks the stream to resume. Some libraries lack that state.
    if (stream.readableFlowing === undefined || !Reflect.set(stream, 'readableFlowing', null)) stream.pause();
  }

  /** Ends the hold. The stream stays stopped until something reads or resumes it. */
  release(): void {
    this.isHeld = false;
  }
}

const holds = new WeakMap<object, FlowHold>();
