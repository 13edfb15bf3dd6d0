import { encodeHeaders } from '../http2/header-encoder.js';
import type { UserMemory } from '../memory.js';
import { GrpcError, STATUS, TOO_MANY } from './status.js';

/**
 * Reassembles the length-prefixed messages of one stream: a byte that says whether the message is compressed, its length in four
 * bytes, and the message.
 */
export class MessageAssembler {
  private readonly limits: RequestLimits;
  private readonly onMessage: (message: Buffer) => void;
  private parts: Buffer[] = [];
  private bytes = 0;
  /** Bytes that are counted against the clients' memory budget. */
  private counted = 0;

  constructor(limits: RequestLimits, onMessage: (message: Buffer) => void) {
    this.limits = limits;
    this.onMessage = onMessage;
  }

  /** @throws GrpcError for a message that is too large or compressed, and when the memory budget is exhausted */
  add(part: Buffer): void {
    const { memory } = this.limits;
    // The receiver of a complete message accounts for it.
    memory.give(this.counted);
    this.counted = 0;
    this.assemble(part);
    if (this.bytes === 0) return;
    if (!memory.take(this.bytes)) throw TOO_MANY;
    this.counted = this.bytes;
  }

  /** Discards an incomplete message. It may be called more than once. */
  release(): void {
    this.limits.memory.give(this.counted);
    this.counted = 0;
    this.bytes = 0;
    this.parts = [];
  }

  private assemble(part: Buffer): void {
    this.parts.push(part);
    this.bytes += part.length;
    let rest = this.bytes >= MESSAGE_HEAD_BYTES ? this.joined() : undefined;
    while (rest !== undefined && rest.length >= MESSAGE_HEAD_BYTES) {
      const length = rest.readUInt32BE(1);
      const { messageBytesMax } = this.limits;
      if (length > messageBytesMax) {
        const message = `grpc: received message larger than max (${length} vs. ${messageBytesMax})`;
        throw new GrpcError(STATUS.resourceExhausted, message);
      }
      if (rest[0] !== 0) throw new GrpcError(STATUS.unimplemented, 'grpc: compressed messages are not supported');
      const end = MESSAGE_HEAD_BYTES + length;
      if (rest.length < end) return;
      const message = rest.subarray(MESSAGE_HEAD_BYTES, end);
      rest = rest.subarray(end);
      this.parts = rest.length === 0 ? [] : [rest];
      this.bytes = rest.length;
      this.onMessage(message);
    }
  }

  /** Joins the parts only when there is more than the length of the message, or a part would be copied many times. */
  private joined(): Buffer | undefined {
    const [first] = this.parts;
    if (this.parts.length === 1 || first === undefined) return first;
    if (first.length >= MESSAGE_HEAD_BYTES && this.bytes < MESSAGE_HEAD_BYTES + first.readUInt32BE(1)) return undefined;
    const joined = Buffer.concat(this.parts);
    this.parts = [joined];
    return joined;
  }
}

export interface RequestLimits {
  /** Maximum size of a request. */
  readonly messageBytesMax: number;
  /** The caller's share of the memory budget. */
  readonly memory: Pick<UserMemory, 'take' | 'give' | 'isFull'>;
}

/** The prefix of a message of this size. */
export function messageHead(bytes: number): Buffer {
  const head = Buffer.alloc(MESSAGE_HEAD_BYTES);
  head.writeUInt32BE(bytes, 1);
  return head;
}

/** Writes the prefix into the bytes that the encoder of the message has left free. */
export function withMessageHead(message: Buffer): Buffer {
  message[0] = 0;
  message.writeUInt32BE(message.length - MESSAGE_HEAD_BYTES, 1);
  return message;
}

/** The trailers of a call that fails. A message may contain ASCII without `%` as it is. */
export function errorTrailers({ status, message }: GrpcError): readonly (readonly [string, string])[] {
  const text = message.replace(/[^ -$&-~]/gu, (character) => encodeURIComponent(character));
  return [
    ['grpc-status', String(status)],
    ['grpc-message', text],
  ];
}

/** Reads the header `grpc-timeout`, such as `100m`, in milliseconds. */
export function parseTimeout(header: string | undefined): number | undefined {
  const [, value, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(header ?? '') ?? [];
  return value === undefined ? undefined : Number(value) * (UNITS_MS[unit] ?? 1);
}

export const MESSAGE_HEAD_BYTES = 5;
export const RESPONSE_HEADERS: readonly (readonly [string, string])[] = [
  [':status', '200'],
  ['content-type', 'application/grpc'],
];
export const RESPONSE_BLOCK = encodeHeaders(RESPONSE_HEADERS);
export const OK_BLOCK = encodeHeaders([['grpc-status', '0']]);
const UNITS_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 0.001, n: 0.000_001 };
