import type { NativeConnection } from '../native.js';

/**
 * Small control messages between the stream sets of a connection. They are sent in DATAGRAM frames (RFC 9221), which
 * flow control does not block. QUIC does not retransmit those frames, so the sender resends a notice until it takes
 * effect.
 *
 * A datagram holds up to 40 notices, each with a 1-byte type and two 6-byte numbers. Unknown types are ignored.
 */
export class Notices {
  private readonly waiting: number[] = [];

  add(type: NoticeType, first = 0, second = 0): void {
    this.waiting.push(type, first, second);
  }

  /** Passes the added notices to quiche. Those that do not fit in its queue are lost. */
  flush(native: NativeConnection): void {
    const { waiting } = this;
    if (waiting.length === 0) return;
    if (supportsNotices(native)) {
      for (let at = 0; at < waiting.length && !native.isDgramSendQueueFull();) {
        let size = 0;
        while (at < waiting.length && size < DATAGRAM.length) {
          size = DATAGRAM.writeUInt8(waiting[at++] as number, size);
          size = DATAGRAM.writeUIntBE(waiting[at++] as number, size, NUMBER_BYTES);
          size = DATAGRAM.writeUIntBE(waiting[at++] as number, size, NUMBER_BYTES);
        }
        native.dgramSend(DATAGRAM.subarray(0, size));
      }
    }
    waiting.length = 0;
  }

  /** Calls `onNotice` for each notice that has arrived. */
  read(native: NativeConnection, onNotice: (type: number, first: number, second: number) => void): void {
    for (let datagram = native.dgramRecv(); datagram !== null; datagram = native.dgramRecv()) {
      if (datagram.length > DATAGRAM.length) continue;
      for (let at = 0; at + NOTICE_BYTES <= datagram.length; at += NOTICE_BYTES) {
        const first = datagram.readUIntBE(at + 1, NUMBER_BYTES);
        onNotice(datagram[at] as number, first, datagram.readUIntBE(at + 1 + NUMBER_BYTES, NUMBER_BYTES));
      }
    }
  }
}

export const NOTICE = {
  /** Stream id and code: the sender discards further data on the stream, and the receiver must end it. */
  STOP: 1,
  /** Stream id and code: the sender has aborted writing, and waits for `STOP`. */
  RESET: 2,
  /** The sender has pending data, but is blocked by flow control. */
  BLOCKED: 3,
  /** The response to `BLOCKED` if nothing is left to read, with the number of bytes read so far. */
  READING: 4,
  /** The server asks the client to replace the connection, with the index of its standing. */
  WORN_OUT: 5,
  /** Two random numbers that a server sends to a client's new address, and the response that echoes them. */
  PATH_CHALLENGE: 6,
  PATH_RESPONSE: 7,
} as const;

type NoticeType = (typeof NOTICE)[keyof typeof NOTICE];

/** Whether the peer's transport parameters allow DATAGRAM frames. Those of a client in another language need not. */
export function supportsNotices(native: NativeConnection): boolean {
  return native.isEstablished() && native.dgramMaxWritableLen() >= DATAGRAM.length;
}

/** Whether a number can be encoded in a notice. */
export function fitsNotice(value: number): boolean {
  return Number.isInteger(value) && value >= 0 && value < 2 ** (8 * NUMBER_BYTES);
}

const NUMBER_BYTES = 6;
const NOTICE_BYTES = 1 + 2 * NUMBER_BYTES;
const DATAGRAM = Buffer.alloc(40 * NOTICE_BYTES);
