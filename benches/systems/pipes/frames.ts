/** The frames in which streams travel over pipes. Each begins with its type, the id of a stream, and a number. */
export const FRAME = {
  /** The first frame of each pipe. The number is the length of the JSON that follows. */
  hello: 0,
  open: 1,
  /** The number is the length of the bytes that follow. */
  data: 2,
  fin: 3,
  /** The number is the error code, as with `stop`. */
  reset: 4,
  stop: 5,
  /** The number is how many more bytes the receiver has read. */
  credit: 6,
} as const;

export function encodeFrame(type: number, streamId: number, value: number, body?: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(HEADER_BYTES + (body?.length ?? 0));
  frame.writeUInt8(type, 0);
  frame.writeUInt32LE(streamId, 1);
  frame.writeUInt32LE(value, 5);
  if (body !== undefined) frame.set(body, HEADER_BYTES);
  return frame;
}

export type FrameHandler = (type: number, streamId: number, value: number, body: Buffer) => void;

/**
 * Returns a function that takes the chunks of a pipe, and calls `onFrame` for each frame in them. The bytes of a `data` frame are
 * passed on in the parts in which they arrive, without a copy.
 */
export function frameReader(onFrame: FrameHandler): (chunk: Buffer) => void {
  let rest: Buffer = NO_BYTES;
  let dataStreamId = 0;
  let dataBytesLeft = 0;
  return (chunk) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= (dataBytesLeft > 0 ? 1 : HEADER_BYTES)) {
      if (dataBytesLeft > 0) {
        const part = rest.subarray(0, dataBytesLeft);
        rest = rest.subarray(part.length);
        dataBytesLeft -= part.length;
        onFrame(FRAME.data, dataStreamId, part.length, part);
        continue;
      }
      const [type, streamId, value] = [rest.readUInt8(0), rest.readUInt32LE(1), rest.readUInt32LE(5)];
      const end = HEADER_BYTES + (type === FRAME.hello ? value : 0);
      if (rest.length < end) return;
      const body = rest.subarray(HEADER_BYTES, end);
      rest = rest.subarray(end);
      if (type === FRAME.data) [dataStreamId, dataBytesLeft] = [streamId, value];
      else onFrame(type, streamId, value, body);
    }
  };
}

export const NO_BYTES = Buffer.alloc(0);
const HEADER_BYTES = 9;
