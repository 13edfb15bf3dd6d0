/** Writes to stdout and stderr that a stalled reader cannot block. */
import { constants, fstatSync, openSync } from 'node:fs';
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
 * asynchronous mode of that buffer would block a thread of the libuv pool, which fsyncs need and the exit waits for.
 */
class BoundedOutput {
  private readonly stream: StandardStream;
  private readonly buffer: InstanceType<typeof sonicBoom.SonicBoom>;
  /** The consecutive writes that had no bytes. */
  private emptyWrites = 0;
  /** The latest writes that wait. They are joined, because each buffer has an overhead. */
  private latest: Buffer = EMPTY;
  /** Why output is waiting. After another error than `EAGAIN`, only the next write retries. */
  private errorCode: string | undefined;
  private unreported = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(stream: StandardStream) {
    this.stream = stream;
    // Its own retries would sleep without a limit.
    const mode = { sync: true, contentMode: 'buffer', retryEAGAIN: () => false } as const;
    const fd = descriptorOf(stream);
    this.buffer = new sonicBoom.SonicBoom({ fd, maxLength: BUFFER_BYTES, maxWrite: ATOMIC_BYTES, ...mode });
    // Each `flush` then writes one chunk. Its own loop is recursive, so a full buffer would overflow the stack.
    Object.assign(this.buffer, { minLength: Number.POSITIVE_INFINITY });
    this.buffer.on('write', (bytes: number) => (this.emptyWrites = bytes === 0 ? this.emptyWrites + 1 : 0));
    this.buffer.on('error', ({ code = 'EIO' }) => (this.errorCode = code));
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

  write(bytes: Buffer = EMPTY): void {
    const { stream } = this;
    const deadlineMs = exitDeadlineMs ?? performance.now() + (this.isBehind ? 0 : WAIT_MS);
    this.flush();
    for (let at = 0; at < bytes.length; at += PART_BYTES) this.add(bytes.subarray(at, at + PART_BYTES));
    while (this.isBehind && performance.now() < deadlineMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      this.flush();
    }
    // The application's own writes keep the mode that Node.js has chosen.
    if (stream.isTTY || process.platform === 'win32') stream._handle?.setBlocking(true);
    if (this.isBehind) this.timer ??= setTimeout(() => this.retry(), RETRY_MS).unref();
    const { unreported } = this;
    if (this.errorCode !== undefined || unreported === 0) return;
    this.unreported = 0;
    droppedLines.report(unreported);
  }

  private retry(): void {
    this.timer = undefined;
    this.write();
  }

  private add(bytes: Buffer): void {
    if (this.errorCode === undefined) {
      this.buffer.write(bytes as never);
      this.writeChunk();
    } else if (this.latest.length + bytes.length > ATOMIC_BYTES) {
      // The copy keeps no part of the pool of `Buffer` alive.
      if (this.latest.length > 0) this.buffer.write(Buffer.from(new Uint8Array(this.latest).buffer) as never);
      this.latest = bytes;
    } else this.latest = Buffer.concat([this.latest, bytes]);
  }

  /** Writes what is waiting, until an error occurs. */
  private flush(): void {
    if (this.errorCode === undefined) return;
    this.errorCode = undefined;
    // The buffer does not report its size, and its `flush` can leave one empty chunk in front of others.
    this.emptyWrites = 0;
    while (this.emptyWrites < 2 && this.errorCode === undefined) this.writeChunk();
    if (this.errorCode !== undefined) return;
    this.add(this.latest);
    this.latest = EMPTY;
  }

  /** If the descriptor is shared, only a change of its mode between these two calls can block this process. */
  private writeChunk(): void {
    this.stream._handle?.setBlocking(false);
    this.buffer.flush();
  }
}

function outputOf(stream: StandardStream): BoundedOutput {
  return outputs.getOrInsertComputed(stream, () => new BoundedOutput(stream));
}

/**
 * Processes that inherit a descriptor share its mode, and their start or exit makes it blocking. On Linux, a pipe that is opened
 * again has a mode of its own. A socket, or the pipe of another user, cannot be opened again.
 */
function descriptorOf({ fd }: StandardStream): number {
  try {
    return fstatSync(fd).isFIFO() ? openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK) : fd;
  } catch {
    return fd;
  }
}

/** A thread's streams have no descriptor, and the Windows console takes no UTF-8 from one. */
function isBufferable({ isTTY }: StandardStream): boolean {
  return isMainThread && !(isTTY && process.platform === 'win32');
}

type StandardStream = NodeJS.WriteStream & { fd: number; _handle?: { setBlocking(isBlocking: boolean): void } };

const outputs = new Map<StandardStream, BoundedOutput>();
let exitDeadlineMs: number | undefined;
const EMPTY = Buffer.alloc(0);
/** A pipe takes a write of this size whole or not at all, so the lines of processes that share it do not mix. */
const ATOMIC_BYTES = 4_096;
const BUFFER_BYTES = 16 * 1024 * 1024;
/** A write that is larger than the buffer would be dropped even if the reader keeps up. */
const PART_BYTES = 1024 * 1024;
/** How long a reader that has kept up may take to make space. */
const WAIT_MS = 10;
const RETRY_MS = 10;
const EXIT_WAIT_MS = 2_000;
