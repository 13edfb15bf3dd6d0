/** Tells whether the start of a file has gone to another consumer before a call got the file. */
import { fstatSync, type ReadStream } from 'node:fs';
import type { Readable } from 'node:stream';

/** A program may join a live stream late on purpose, or read a header first. Neither counts as a loss. */
export function hasLostFileStart(stream: Readable): boolean {
  return isFileStream(stream) && stream.readableDidRead && hasFlowed(stream) && !isLive(stream);
}

function isFileStream(stream: Readable): stream is FileStream {
  return 'autoClose' in stream && 'bytesRead' in stream;
}

/** Whether a listener or a pipe takes the whole stream or has done so, or the stream drops its data. */
function hasFlowed(file: FileStream): boolean {
  const { readableEnded, readableFlowing, _readableState } = file;
  if (readableEnded) return readableFlowing !== null;
  const isPiped = (_readableState?.pipes?.length ?? 0) > 0;
  if (isPiped || (readableFlowing === true && file.listenerCount('data') > 0)) {
    // The flow that is about to resume may be the first, but also one that backpressure has paused.
    return !(_readableState?.resumeScheduled === true && isWithinFirstChunk(file));
  }
  // A listener added with `once` takes the first chunk on purpose, but leaves the stream flowing.
  return readableFlowing === true && takenBytes(file) > file.readableHighWaterMark;
}

/** A consumer takes whole chunks, so only the reader of a header leaves a part of the first. */
function isWithinFirstChunk(file: FileStream): boolean {
  // The size of decoded text is not exact, because a chunk may end within a character or contain invalid ones.
  const share = file.readableEncoding === null ? 1 : 1 / 2;
  return file.readableLength > 0 && takenBytes(file) < share * file.readableHighWaterMark;
}

function takenBytes({ bytesRead, readableEncoding, _readableState }: FileStream): number {
  let bytes = bytesRead;
  for (const chunk of _readableState?.buffer ?? []) bytes -= Buffer.byteLength(chunk ?? '', readableEncoding ?? 'utf8');
  return bytes;
}

/** Whether the stream reads a named pipe or a device. */
function isLive({ fd }: FileStream): boolean {
  try {
    return typeof fd === 'number' && !fstatSync(fd).isFile();
  } catch {
    // The descriptor was closed, or belongs to a virtual file system.
    return false;
  }
}

interface FileStream extends ReadStream {
  readonly fd?: number | null;
  readonly _readableState?: {
    readonly resumeScheduled?: boolean;
    readonly pipes?: readonly unknown[];
    /** The unread chunks. Some versions of Node.js leave `null` in place of those that were read. */
    readonly buffer?: Iterable<Buffer | string | null>;
  };
}
