import type { Reason } from '../../base/index.js';
import type { StreamKind } from '../base-stream.js';

/** What one side of a connection sends to the other. Each names the QUIC frame it models (RFC 9000, section 19). */
export type Frame =
  /** STREAM. `opens` is true for the first frame of a stream. The receiver owns `data`. */
  | {
      readonly type: 'stream';
      readonly id: number;
      readonly opens: boolean;
      readonly data: Buffer;
      readonly fin: boolean;
    }
  /** RESET_STREAM. */
  | { readonly type: 'reset'; readonly id: number; readonly opens: boolean; readonly code: number }
  /** STOP_SENDING. */
  | { readonly type: 'stop'; readonly id: number; readonly opens: boolean; readonly code: number }
  /** ACK. `bytes` of stream data have left the congestion window. */
  | { readonly type: 'acknowledged'; readonly bytes: number }
  /** MAX_STREAM_DATA. The handler has consumed `bytes`. */
  | { readonly type: 'consumed'; readonly id: number; readonly bytes: number }
  /** MAX_STREAMS. `count` streams opened by the frame's receiver have ended. */
  | { readonly type: 'streamsEnded'; readonly kind: StreamKind; readonly count: number }
  /** CONNECTION_CLOSE. */
  | { readonly type: 'close'; readonly code: number; readonly message: string }
  /** The server's first flight. `resumed` is true if it accepted the ticket. */
  | { readonly type: 'serverHello'; readonly resumed: boolean; readonly ticket: Uint8Array }
  /** The client's last flight. Over TCP, also the greeting with which the server answers it. */
  | { readonly type: 'finished' }
  /** The server does not accept the connection. */
  | { readonly type: 'refused'; readonly message: string; readonly reason: Reason };

/** The approximate size of a packet with these frames, for the counters. */
export function sizeOf(frames: readonly Frame[]): number {
  let size = PACKET_BYTES;
  for (const frame of frames) size += FRAME_BYTES + (frame.type === 'stream' ? frame.data.length : 0);
  return size;
}

/** The stream within which a frame keeps its order; `undefined` for the frames that open and close a connection. */
export function streamIdOf(frame: Frame): number | undefined {
  if (frame.type === 'stream' || frame.type === 'reset' || frame.type === 'stop') return frame.id;
  const isCredit = frame.type === 'acknowledged' || frame.type === 'consumed' || frame.type === 'streamsEnded';
  return isCredit ? CREDITS_ID : undefined;
}

/** Credits wait for no stream. */
const CREDITS_ID = -1;
const PACKET_BYTES = 40;
const FRAME_BYTES = 8;
