import { RpcError } from '../../base/index.js';
import { FLAG, PARTITION_BYTES, PARTITION_MARK, type PartitionAddress, readHeaders, TIMESTAMP_BYTES } from './frame.js';

/**
 * Reads a head into one reused object, valid until the next call.
 *
 * @throws RpcError `MESSAGE_UNDECODABLE`
 */
export function readCallHead(flags: number, bytes: Buffer, bodyStart: number, end: number): CallHead {
  const hasTimestamp = (flags & FLAG.TIMESTAMP) !== 0;
  const start = hasTimestamp ? bodyStart + TIMESTAMP_BYTES : bodyStart;
  if (end - start < 5) throw truncatedHead();
  head.sentMs = hasTimestamp ? bytes.readDoubleBE(bodyStart) : Number.NaN;
  head.timeoutMs = bytes.readUInt32BE(start);
  let at = start + 4;
  head.partition = undefined;
  if (end - at >= 2 && bytes.readUInt16BE(at) === PARTITION_MARK) {
    if (end - at <= PARTITION_BYTES) throw truncatedHead();
    head.partition = { number: bytes.readUInt16BE(at + 2), count: bytes.readUInt16BE(at + 4) };
    at += PARTITION_BYTES;
  }
  const methodStart = at;
  if ((flags & FLAG.NAMED) === 0) {
    at += 2;
    if (at > end) throw truncatedHead();
    head.methodNumber = bytes.readUInt16BE(methodStart);
    head.methodName = undefined;
  } else {
    at += 1 + (bytes[methodStart] as number);
    if (at > end) throw truncatedHead();
    head.methodName = bytes.toString('utf8', methodStart + 1, at);
    head.methodNumber = -1;
  }
  head.headers = undefined;
  head.payloadStart = at;
  head.isNested = (flags & FLAG.NESTED) !== 0;
  if ((flags & FLAG.HEADERS) !== 0) readHeaders(bytes, at, end, head);
  return head;
}

/** The reused result of {@link readCallHead}. */
export interface CallHead {
  /** When the call was sent, on the client's clock; `NaN` without a timestamp. */
  sentMs: number;
  timeoutMs: number;
  /** `undefined` when the frame contains the number of the method. */
  methodName: string | undefined;
  methodNumber: number;
  partition?: PartitionAddress | undefined;
  headers: Readonly<Record<string, string>> | undefined;
  /** The offset at which the payload begins. */
  payloadStart: number;
  isNested: boolean;
}

const head: CallHead = {
  sentMs: Number.NaN,
  timeoutMs: 0,
  methodName: undefined,
  methodNumber: -1,
  partition: undefined,
  headers: undefined,
  payloadStart: 0,
  isNested: false,
};

function truncatedHead(): RpcError {
  return RpcError.of('MESSAGE_UNDECODABLE', 'the head of the call is truncated');
}

/** Returns `undefined` for a timestamp that is truncated or not finite. */
export function readTimestamp(bytes: Buffer, start: number, end: number): number | undefined {
  if (end - start < TIMESTAMP_BYTES) return undefined;
  const timeMs = bytes.readDoubleBE(start);
  return Number.isFinite(timeMs) ? timeMs : undefined;
}
