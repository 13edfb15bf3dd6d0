/**
 * The payload of a frame is an encoded message. It is compressed when both sides support that and it becomes smaller. A
 * compressed payload is `| algorithm u8 | size of the message u32 | bytes |`, and its frame has the flag COMPRESSED.
 */
import { constants, deflateRaw, deflateRawSync, gunzipSync, gzip, gzipSync, inflateRawSync } from 'node:zlib';
import { assert, copyBytes, RpcError, type SendBuffer } from '../../base/index.js';
import type { MethodDefinition } from '../service.js';
import { CapturedMessage } from '../wire/captured-message.js';
import { undecodable } from '../wire/faults.js';
import { beginFrame, endFrame, FLAG, FRAME, FRAME_HEADER_BYTES } from '../wire/frame.js';
import { decodeMessage, type EncodedMessage, encodedBytes, joinedMessage } from '../wire/message.js';
import { isPacked, messageSize } from '../wire/packed-format.js';
import { decodePacked } from './packed-decoder.js';

export type CompressionAlgorithm = 'deflate-raw' | 'gzip';

/**
 * How messages of one kind are compressed if they are larger than `aboveBytes`. With `Infinity`, only calls that
 * request compression get it.
 */
export interface Compression {
  readonly algorithm: CompressionAlgorithm;
  readonly aboveBytes: number;
}

/** How a sender compresses. `aboveBytes` applies to the messages of unary calls. */
export interface CompressionPolicy extends Compression {
  /** Like `aboveBytes`, for the messages of streaming calls. */
  readonly streamsAboveBytes: number;
}

export function compressionOf(
  policy: CompressionPolicy,
  method: Pick<MethodDefinition, 'kind' | 'compressible'>,
): Compression {
  if (method.kind === 'unary') return policy;
  const aboveBytes = method.compressible === false ? Number.POSITIVE_INFINITY : policy.streamsAboveBytes;
  return { algorithm: policy.algorithm, aboveBytes };
}

const ALGORITHM_NUMBER: Readonly<Record<CompressionAlgorithm, number>> = { gzip: 1, 'deflate-raw': 2 };
const PREFIX_BYTES = 5;
/** On a fast network, a higher level costs more time than it saves. */
const LEVEL = { level: constants.Z_BEST_SPEED };

/** Returns the compressed payload, or `undefined` if compression saves little or nothing. */
export function compressMessage(encoded: EncodedMessage, algorithm: CompressionAlgorithm): Buffer | undefined {
  const plain = joinedMessage(encoded);
  if (plain.length > SAMPLED_BYTES && !compressesWell(plain)) return undefined;
  const compressed = algorithm === 'gzip' ? gzipSync(plain, LEVEL) : deflateRawSync(plain, LEVEL);
  return compressedPayload(plain, compressed, algorithm);
}

/** Adds the prefix to compressed bytes. Returns `undefined` if the payload would not be smaller than the message. */
function compressedPayload(plain: Buffer, compressed: Buffer, algorithm: CompressionAlgorithm): Buffer | undefined {
  if (compressed.length + PREFIX_BYTES >= plain.length) return undefined;
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + compressed.length);
  framed[0] = ALGORITHM_NUMBER[algorithm];
  framed.writeUInt32BE(messageSize(plain, 0, plain.length), 1);
  compressed.copy(framed, PREFIX_BYTES);
  return framed;
}

/**
 * Estimates from samples whether a large message compresses well. Incompressible data, such as images or keys, is the
 * slowest to compress: 1 MB blocks the event loop for 20 ms.
 */
function compressesWell(plain: Buffer): boolean {
  const step = Math.floor(plain.length / SAMPLES);
  const samples = Array.from({ length: SAMPLES }, (_, at) => plain.subarray(at * step, at * step + SAMPLE_BYTES));
  return deflateRawSync(Buffer.concat(samples), LEVEL).length < SAMPLES * SAMPLE_BYTES * WORTHWHILE_SHARE;
}

const SAMPLES = 4;
const SAMPLE_BYTES = 1_024;
/** Above this size, compressing samples is much faster than compressing the whole message. */
const SAMPLED_BYTES = 4 * SAMPLES * SAMPLE_BYTES;
const WORTHWHILE_SHARE = 0.7;

export function appendMessage(out: SendBuffer, encoded: EncodedMessage): void {
  const size = encodedBytes(encoded);
  assert(size > 0, 'a message that has not been released');
  const at = out.reserve(size);
  const { bytes, start, end, tail } = encoded;
  copyBytes(bytes, start, end, out.bytes, at);
  if (tail !== undefined) out.bytes.set(tail, at + end - start);
  out.commit(size);
}

/** A message as a frame carries it. It is a buffer if it has been compressed or joined. */
export type Payload = EncodedMessage | Buffer;

export function appendPayload(out: SendBuffer, payload: Payload): void {
  if (payload instanceof Uint8Array) out.append(payload);
  else appendMessage(out, payload);
}

/** Appends a message of a call stream, which is a buffer only if it has been compressed. */
export function appendMessageFrame(out: SendBuffer, callId: number, payload: Payload): void {
  const mark = beginFrame(out, FRAME.MESSAGE, payload instanceof Uint8Array ? FLAG.COMPRESSED : 0, callId);
  appendPayload(out, payload);
  endFrame(out, mark);
}

/** The size of the frame that {@link appendMessageFrame} writes. */
export function frameBytes(payload: Payload): number {
  return FRAME_HEADER_BYTES + (payload instanceof Uint8Array ? payload.length : encodedBytes(payload));
}

/** A payload that depends neither on the encoder's buffer nor on the sender's value, and so can wait. */
export class PayloadCopy {
  readonly payload: Payload;
  /** The copy that this object has made. A compressed or captured payload needs none, and is not released here. */
  private readonly own: CapturedMessage | undefined;

  constructor(original: Payload) {
    const canWait = original instanceof Uint8Array || original instanceof CapturedMessage;
    this.own = canWait ? undefined : new CapturedMessage(original, 'pooled');
    this.payload = this.own ?? original;
    if (this.payload instanceof CapturedMessage) this.payload.detach();
  }

  /** Call it when the payload has been written. */
  release(): void {
    this.own?.release();
  }
}

/** The declared size of the message in a payload, after decompression. {@link readPayload} rejects larger ones. */
export function messageBytes(flags: number, bytes: Buffer, start: number, end: number): number {
  const isPlain = (flags & FLAG.COMPRESSED) === 0 || end - start < PREFIX_BYTES;
  return isPlain ? messageSize(bytes, start, end) : bytes.readUInt32BE(start + 1);
}

/**
 * Decodes the payload of a frame.
 *
 * @throws RpcError `MESSAGE_UNDECODABLE`, `MESSAGE_TOO_LARGE`
 */
export function readPayload(flags: number, bytes: Buffer, start: number, end: number, bytesMax: number): unknown {
  const isCompressed = (flags & FLAG.COMPRESSED) !== 0;
  if (isCompressed && end - start < PREFIX_BYTES) {
    throw RpcError.of('MESSAGE_UNDECODABLE', 'the compressed payload is truncated');
  }
  const size = messageBytes(flags, bytes, start, end);
  if (size > bytesMax) throw tooLarge(size, bytesMax);
  if (!isCompressed) return decodeEitherFormat(bytes, start, end);
  const plain = decompress(bytes[start] ?? 0, bytes.subarray(start + PREFIX_BYTES, end), size);
  if (messageSize(plain, 0, plain.length) > size)
    throw undecodable('it is larger than its compressed payload declares');
  return decodeEitherFormat(plain, 0, plain.length);
}

/** A copy of a payload within the size limit, for {@link readPayload} in another thread or process. */
export class UnreadPayload {
  readonly flags: number;
  readonly bytes: Buffer;

  constructor(flags: number, bytes: Buffer, start: number, end: number) {
    this.flags = flags;
    this.bytes = Buffer.from(bytes.subarray(start, end));
  }
}

function decodeEitherFormat(bytes: Buffer, start: number, end: number): unknown {
  return isPacked(bytes, start, end) ? decodePacked(bytes, start, end) : decodeMessage(bytes, start, end);
}

function decompress(algorithm: number, compressed: Buffer, size: number): Buffer {
  // The declared size bounds the output, which guards against decompression bombs.
  const options = { maxOutputLength: Math.max(size, 1) };
  try {
    if (algorithm === ALGORITHM_NUMBER.gzip) return gunzipSync(compressed, options);
    if (algorithm === ALGORITHM_NUMBER['deflate-raw']) return inflateRawSync(compressed, options);
  } catch (error) {
    throw RpcError.of('MESSAGE_UNDECODABLE', 'the payload cannot be decompressed', { cause: error });
  }
  throw RpcError.of('MESSAGE_UNDECODABLE', `compression algorithm ${algorithm} is unknown`);
}

export function tooLarge(sizeBytes: number, bytesMax: number): RpcError {
  return RpcError.of(
    'MESSAGE_TOO_LARGE',
    `a message of ${sizeBytes} bytes is larger than the ${bytesMax} bytes allowed; stream it in parts or raise messageBytesMax`,
  );
}

/**
 * Compresses large messages in the libuv thread pool, because 2 MB of text would block the event loop for 25 ms. It
 * compresses one at a time, to leave the other threads for disk writes.
 */
export class BackgroundCompressor {
  private waitingBytes = 0;
  private last: Promise<unknown> = Promise.resolve();

  /** Whether a message should be compressed here. Small ones are not worth the overhead, and the queue is bounded. */
  accepts(sizeBytes: number): boolean {
    return sizeBytes > BACKGROUND_BYTES && this.waitingBytes + sizeBytes <= WAITING_BYTES_MAX;
  }

  /**
   * Resolves to the compressed payload, or to `undefined` when it would not be much smaller than the message.
   *
   * @param plain the encoded message, which must not change until then
   */
  async compress(plain: Buffer, algorithm: CompressionAlgorithm): Promise<Buffer | undefined> {
    if (!compressesWell(plain)) return undefined;
    this.waitingBytes += plain.length;
    const compressing = this.last.then(() => compressInThread(plain, algorithm));
    this.last = compressing.catch(() => undefined);
    try {
      return compressedPayload(plain, await compressing, algorithm);
    } finally {
      this.waitingBytes -= plain.length;
    }
  }
}

function compressInThread(plain: Buffer, algorithm: CompressionAlgorithm): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const pack = algorithm === 'gzip' ? gzip : deflateRaw;
    pack(plain, THREAD_OPTIONS, (error, bytes) => {
      if (error === null) resolve(bytes);
      else reject(error);
    });
  });
}

/** A smaller message is not worth a trip to another thread. */
const BACKGROUND_BYTES = 128 * 1024;
/** Each chunk costs an event-loop iteration. */
const THREAD_OPTIONS = { ...LEVEL, chunkSize: 256 * 1024 };
/** Bounds the queue. Beyond this, messages are compressed synchronously. */
const WAITING_BYTES_MAX = 16 * 1024 * 1024;
