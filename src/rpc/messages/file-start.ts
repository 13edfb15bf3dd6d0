/** Tells whether the start of a file has gone to another consumer before a call got the file. */
import { fstatSync, type ReadStream } from 'node:fs';
import type { Readable } from 'node:stream';

/** A program may join a live stream late on purpose, or read a header first. Neither counts as a loss. */
export function hasLostFileStart(stream: Readable): boolean {
  return isFileStream(stream) && stream.readableDidRead && hasHadConsumer(stream) && !isLive(stream);
}

function isFileStream(stream: Readable): stream is FileStream {
  return 'autoClose' in stream && 'bytesRead' in stream;
}

/** Whether a listener or a pipe takes the whole stream, or has done so. */
function hasHadConsumer(file: FileStream): boolean {
  const { readableEnded, readableFlowing, _readableState } = file;
  if (readableEnded) return readableFlowing !== null;
  const isPiped = (_readableState?.pipes?.length ?? 0) > 0;
  const hasConsumer = isPiped || (readableFlowing === true && file.listenerCount('data') > 0);
  // The flow that is about to resume may be the first, but also one that backpressure has paused.
  return hasConsumer && !(_readableState?.resumeScheduled === true && isWithinFirstChunk(file));
}

/** A consumer takes whole chunks, so only the reader of a header leaves a part of the first. */
function isWithinFirstChunk({
  bytesRead,
  readableEncoding,
  readableHighWaterMark,
  readableLength,
}: FileStream): boolean {
  // These encodings have more characters than bytes, so the buffered text would hide what was taken.
  if (/hex|base64/.test(readableEncoding ?? '')) return false;
  return readableLength > 0 && bytesRead - readableLength < readableHighWaterMark;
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
  readonly _readableState?: { readonly resumeScheduled?: boolean; readonly pipes?: readonly unknown[] };
}
