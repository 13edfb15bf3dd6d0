/**
 * The datagram with which a worker's watchdog thread notifies directors that a handler is blocking the event loop:
 *
 * ```
 * | 0x06 | id length u8 | id | sequence u32 | wall time f64 | methods, u16 each | HMAC-SHA-256 |
 * ```
 *
 * The HMAC covers the worker's instance and all preceding bytes. Its key is derived from the worker's ticket key, which
 * only that worker and the directors have.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';

export interface BusyNotice {
  readonly id: string;
  /** Increases with each notice from one process. */
  readonly sequence: number;
  readonly wallMs: number;
  /** The methods that have a running handler, as indexes into the worker's registration. */
  readonly methods: readonly number[];
}

/** Distinguishes a notice from QUIC and gossip on the same port (RFC 9443 assigns 4 to 15 to no protocol). */
export const BUSY_NOTICE_BYTE = 0x06;

/** Methods beyond the first 64 are left out. */
export function sealBusyNotice(notice: BusyNotice, instance: string, ticketKey: Uint8Array): Uint8Array {
  const methods = notice.methods.slice(0, METHODS_MAX);
  const body = Buffer.alloc(2 + notice.id.length + NUMBERS_BYTES + 2 * methods.length);
  body[0] = BUSY_NOTICE_BYTE;
  body[1] = notice.id.length;
  let at = 2 + body.write(notice.id, 2, 'latin1');
  at = body.writeUInt32BE(notice.sequence, at);
  at = body.writeDoubleBE(notice.wallMs, at);
  for (const method of methods) at = body.writeUInt16BE(method, at);
  return Buffer.concat([body, macOf(body, instance, ticketKey)]);
}

/** Parses a notice, or returns `undefined` if the datagram is not one. Verify it with {@link isAuthenticNotice}. */
export function readBusyNotice(datagram: Uint8Array): BusyNotice | undefined {
  const bytes = Buffer.from(datagram.buffer, datagram.byteOffset, datagram.length);
  const idEnd = 2 + (bytes[1] ?? 0);
  const methodsAt = idEnd + NUMBERS_BYTES;
  const count = (bytes.length - MAC_BYTES - methodsAt) / 2;
  if (bytes[0] !== BUSY_NOTICE_BYTE || !Number.isInteger(count) || count < 0 || count > METHODS_MAX) return undefined;
  return {
    id: bytes.toString('latin1', 2, idEnd),
    sequence: bytes.readUInt32BE(idEnd),
    wallMs: bytes.readDoubleBE(idEnd + 4),
    methods: Array.from({ length: count }, (_, index) => bytes.readUInt16BE(methodsAt + 2 * index)),
  };
}

/** Whether a datagram that {@link readBusyNotice} has accepted was signed by this instance of the worker. */
export function isAuthenticNotice(datagram: Uint8Array, instance: string, ticketKey: Uint8Array): boolean {
  return timingSafeEqual(datagram.subarray(-MAC_BYTES), macOf(datagram.subarray(0, -MAC_BYTES), instance, ticketKey));
}

function macOf(body: Uint8Array, instance: string, ticketKey: Uint8Array): Buffer {
  const key = createHmac('sha256', ticketKey).update(`flotilla busy notice 1\n${instance}`).digest();
  return createHmac('sha256', key).update(body).digest();
}

const NUMBERS_BYTES = 12;
const MAC_BYTES = 32;
const METHODS_MAX = 64;
