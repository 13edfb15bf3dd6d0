import type { Socket } from 'node:net';
import { Packr } from 'msgpackr';

/** A request is `[id, method, payload]`, a reply `[id, error, payload]`. */
export type Frame = readonly [number, string | null, Uint8Array];

const packr = new Packr({ useRecords: false });
const LENGTH_BYTES = 4;

/**
 * Exchanges length-prefixed MessagePack frames on a socket, and returns the function that sends one. The frames of one
 * event-loop iteration are written together. There are no deadlines, limits, flow control or metrics.
 */
export function exchangeFrames(socket: Socket, onFrame: (frame: Frame) => void): (frame: Frame) => void {
  let rest: Buffer | undefined;
  socket.setNoDelay(true);
  socket.on('data', (chunk: Buffer) => {
    const bytes = rest === undefined ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    while (bytes.length - at >= LENGTH_BYTES) {
      const end = at + LENGTH_BYTES + bytes.readUInt32LE(at);
      if (end > bytes.length) break;
      onFrame(packr.unpack(bytes.subarray(at + LENGTH_BYTES, end)) as Frame);
      at = end;
    }
    rest = at === bytes.length ? undefined : bytes.subarray(at);
  });
  const queue: Buffer[] = [];
  let queuedBytes = 0;
  const flush = (): void => {
    const bytes = Buffer.allocUnsafe(queuedBytes);
    let at = 0;
    for (const packed of queue) {
      bytes.set(packed, bytes.writeUInt32LE(packed.length, at));
      at += LENGTH_BYTES + packed.length;
    }
    queue.length = 0;
    queuedBytes = 0;
    socket.write(bytes);
  };
  return (frame) => {
    const packed = packr.pack(frame);
    queuedBytes += LENGTH_BYTES + packed.length;
    if (queue.push(packed) === 1) setImmediate(flush);
  };
}
