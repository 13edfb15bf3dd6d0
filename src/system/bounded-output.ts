/** Writes to stdout and stderr that a stalled reader cannot block. */
import { isMainThread } from 'node:worker_threads';
import sonicBoom from 'sonic-boom';
import { performance, setTimeout } from './time/real-timers.js';

/** The lines of this process that did not fit into their buffer. */
export const droppedLines = {
  total: 0,
  /** Called once the reader has caught up. */
  report: (count: number): void => writeToStderr(`flotilla: ${count} lines were dropped: the output was not read\n`),
};

/** Writes to stderr through its buffer. An application that has replaced `process.stderr.write` gets the text there. */
export function writeToStderr(text: string): void {
  const { stderr } = process;
  if (!isBufferable(stderr) || Object.hasOwn(stderr, 'write')) stderr.write(text);
  else outputOf(stderr).write(Buffer.from(text));
}

/** Passes all further output through the buffers, including that of `console` and of threads. For a process that Flotilla owns. */
export function bufferAllOutput(): void {
  for (const stream of [process.stdout, process.stderr].filter(isBufferable)) {
    const output = outputOf(stream);
    Object.assign(stream, { _writev: null });
    stream._write = (chunk, encoding, done) => {
      output.write(Buffer.from(chunk, encoding));
      done();
    };
  }
}

/** Whether a buffer waits for its reader. */
export function isOutputBehind(): boolean {
  return [...outputs.values()].some(({ isBehind }) => isBehind);
}

/**
 * Writes synchronously while the reader keeps up, so that a crash loses nothing, and otherwise into pino's buffer. The
 * asynchronous mode of that would block a thread of the pool, which fsyncs need and the exit waits for.
 */
class BoundedOutput {
  private readonly stream: StandardStream;
  private readonly buffer: InstanceType<typeof sonicBoom.SonicBoom>;
  /** Why the buffer is not empty. After another error than `EAGAIN`, only the next write retries. */
  private errorCode: string | undefined;
  private unreported = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(stream: StandardStream) {
    this.stream = stream;
    // Its own retries sleep without a limit, and its `flush` does nothing if `minLength` is 0.
    const mode = { sync: true, contentMode: 'buffer', retryEAGAIN: () => false, minLength: Number.MIN_VALUE } as const;
    this.buffer = new sonicBoom.SonicBoom({ fd: stream.fd, maxLength: BUFFER_BYTES, ...mode });
    this.buffer.on('error', ({ code }) => (this.errorCode = code));
    this.buffer.on('drop', (bytes: Buffer) => {
      const lines = bytes.toString('latin1').split('\n').length - 1;
      this.unreported += lines;
      droppedLines.total += lines;
    });
    process.on('exit', () => {
      exitDeadlineMs ??= performance.now() + EXIT_WAIT_MS;
      this.write();
    });
  }

  get isBehind(): boolean {
    return this.errorCode === 'EAGAIN';
  }

  write(bytes = Buffer.alloc(0)): void {
    const { stream, buffer, unreported } = this;
    const deadlineMs = exitDeadlineMs ?? performance.now() + (this.isBehind ? 0 : WAIT_MS);
    // Other processes share the mode of a pipe, and starting one makes it blocking.
    stream._handle?.setBlocking(false);
    this.flush();
    for (let at = 0; at < bytes.length; at += PART_BYTES) buffer.write(bytes.subarray(at, at + PART_BYTES) as never);
    while (this.isBehind && performance.now() < deadlineMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      this.flush();
    }
    // The application's own writes keep the mode that Node.js has chosen.
    if (stream.isTTY || process.platform === 'win32') stream._handle?.setBlocking(true);
    if (this.isBehind) this.timer ??= setTimeout(() => this.retry(), RETRY_MS).unref();
    if (this.errorCode !== undefined || unreported === 0) return;
    this.unreported -= unreported;
    droppedLines.report(unreported);
  }

  private retry(): void {
    this.timer = undefined;
    this.write();
  }

  private flush(): void {
    if (this.errorCode === undefined) return;
    this.errorCode = undefined;
    this.buffer.flush();
  }
}

function outputOf(stream: StandardStream): BoundedOutput {
  const output = outputs.get(stream) ?? new BoundedOutput(stream);
  outputs.set(stream, output);
  return output;
}

/** A thread's streams have no descriptor, and the Windows console takes no UTF-8 from one. */
function isBufferable({ isTTY }: StandardStream): boolean {
  return isMainThread && !(isTTY && process.platform === 'win32');
}

type StandardStream = NodeJS.WriteStream & { fd: number; _handle?: { setBlocking(isBlocking: boolean): void } };

const outputs = new Map<StandardStream, BoundedOutput>();
let exitDeadlineMs: number | undefined;
const BUFFER_BYTES = 16 * 1024 * 1024;
/** A write that is larger than the buffer would be dropped even if the reader keeps up. */
const PART_BYTES = 1024 * 1024;
/** How long a reader that has kept up may take to make space. */
const WAIT_MS = 10;
const RETRY_MS = 10;
const EXIT_WAIT_MS = 2_000;
