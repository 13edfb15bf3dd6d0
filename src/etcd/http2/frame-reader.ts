import {
  ConnectionError,
  ERROR,
  FLAG,
  FRAME,
  FRAME_BYTES,
  FRAME_HEAD_BYTES,
  PREFACE,
  protocolError,
  unpadded,
} from './frame.js';
import { HeaderDecoder, type Headers } from './header-decoder.js';

/** Receives a complete frame. `payload` is a view that stays valid, but keeps a larger buffer in memory. */
export type OnFrame = (type: number, flags: number, stream: number, payload: Buffer) => void;

/**
 * Splits a client's bytes into frames, and checks what needs no knowledge of the streams: the preface, the lengths, and whether a
 * frame belongs to a stream or to the connection (RFC 9113, sections 3.4, 4.2 and 6).
 */
export class Http2FrameReader {
  private readonly onFrame: OnFrame;
  /** The beginning of a frame, or of the preface, whose rest has not arrived. */
  private rest: Buffer = EMPTY;
  private hasPreface = false;
  private hasSettings = false;

  constructor(onFrame: OnFrame) {
    this.onFrame = onFrame;
  }

  /**
   * Reads the frames in a chunk, or those that are left of the last one.
   *
   * @param isOver whether to stop after a frame
   * @returns whether there may be more frames to read
   * @throws ConnectionError
   */
  read(chunk: Buffer, isOver: () => boolean = NEVER): boolean {
    const bytes = this.withRest(chunk);
    let at = 0;
    if (!this.hasPreface) {
      const begun = Math.min(bytes.length, PREFACE.length);
      if (bytes.compare(PREFACE, 0, begun, 0, begun) !== 0)
        throw protocolError('the connection does not begin with the HTTP/2 preface');
      this.hasPreface = begun === PREFACE.length;
      at = this.hasPreface ? begun : 0;
    }
    while (this.hasPreface && bytes.length - at >= FRAME_HEAD_BYTES) {
      const length = bytes.readUIntBE(at, 3);
      if (length > FRAME_BYTES) throw new ConnectionError(ERROR.frameSize, 'a frame is too large');
      const end = at + FRAME_HEAD_BYTES + length;
      if (end > bytes.length) break;
      const type = bytes[at + 3] as number;
      const stream = bytes.readUInt32BE(at + 5) & STREAM_MASK;
      this.check(type, stream, length);
      this.onFrame(type, bytes[at + 4] as number, stream, bytes.subarray(at + FRAME_HEAD_BYTES, end));
      at = end;
      if (at === bytes.length || !isOver()) continue;
      this.rest = bytes.subarray(at);
      return true;
    }
    this.rest = at === bytes.length ? EMPTY : bytes.subarray(at);
    return false;
  }

  private withRest(chunk: Buffer): Buffer {
    if (this.rest.length === 0) return chunk;
    return chunk.length === 0 ? this.rest : Buffer.concat([this.rest, chunk]);
  }

  private check(type: number, stream: number, length: number): void {
    if (!this.hasSettings) {
      if (type !== FRAME.settings) throw protocolError('the first frame has to be SETTINGS');
      this.hasSettings = true;
    }
    const rule = RULES[type];
    if (rule === undefined) return; // Frames of unknown types are ignored.
    if (rule.owner === 'stream' ? stream === 0 : rule.owner === 'connection' && stream !== 0) {
      throw protocolError(`a frame of type ${type} does not belong to a ${stream === 0 ? 'connection' : 'stream'}`);
    }
    if (rule.bytes !== undefined && rule.bytes !== length) {
      throw new ConnectionError(ERROR.frameSize, `a frame of type ${type} has ${rule.bytes} bytes`);
    }
  }
}

interface FrameRule {
  readonly owner: 'stream' | 'connection' | 'both';
  /** The only length that such a frame may have. */
  readonly bytes: number | undefined;
}

/** The content of a HEADERS frame, with its CONTINUATION frames. */
export interface HeaderBlock {
  readonly stream: number;
  /** Whether the client sends nothing more on the stream. */
  readonly isEnd: boolean;
  readonly headers: Headers;
}

/** Reassembles and decodes header blocks (RFC 9113, section 4.3). */
export class HeaderBlocks {
  private readonly decoder = new HeaderDecoder();
  private begun:
    | { readonly stream: number; readonly isEnd: boolean; readonly parts: Buffer[]; bytes: number }
    | undefined;

  /** Whether no frame but a CONTINUATION may follow. */
  get isUnfinished(): boolean {
    return this.begun !== undefined;
  }

  /** @returns the block, if this frame contains the whole. @throws ConnectionError */
  begin(stream: number, flags: number, payload: Buffer): HeaderBlock | undefined {
    let part = unpadded(payload, flags);
    if ((flags & FLAG.priority) !== 0) {
      if (part.length < PRIORITY_BYTES) throw new ConnectionError(ERROR.frameSize, 'a HEADERS frame ends early');
      checkPriority(stream, part);
      part = part.subarray(PRIORITY_BYTES);
    }
    const isEnd = (flags & FLAG.endStream) !== 0;
    if ((flags & FLAG.endHeaders) !== 0) return { stream, isEnd, headers: this.decoder.decode(part) };
    this.begun = { stream, isEnd, parts: [part], bytes: part.length + FRAME_HEAD_BYTES };
    return undefined;
  }

  /** @returns the block, if it is complete now. @throws ConnectionError */
  proceed(stream: number, flags: number, part: Buffer): HeaderBlock | undefined {
    const { begun } = this;
    if (begun?.stream !== stream) throw protocolError('CONTINUATION without a preceding HEADERS frame');
    begun.parts.push(part);
    // Empty frames count as well.
    begun.bytes += part.length + FRAME_HEAD_BYTES;
    if (begun.bytes > BLOCK_BYTES_MAX) throw new ConnectionError(ERROR.enhanceYourCalm, 'the headers are too large');
    if ((flags & FLAG.endHeaders) === 0) return undefined;
    this.begun = undefined;
    return { stream, isEnd: begun.isEnd, headers: this.decoder.decode(Buffer.concat(begun.parts)) };
  }
}

/** Priorities are not used, but a stream must not depend on itself (RFC 7540, section 5.3.1). @throws ConnectionError */
export function checkPriority(stream: number, payload: Buffer): void {
  if ((payload.readUInt32BE(0) & 0x7fff_ffff) === stream) throw protocolError('a stream depends on itself');
}

/** The rules by the type of the frame. */
const RULES: readonly FrameRule[] = [
  { owner: 'stream', bytes: undefined }, // DATA
  { owner: 'stream', bytes: undefined }, // HEADERS
  { owner: 'stream', bytes: 5 }, // PRIORITY
  { owner: 'stream', bytes: 4 }, // RST_STREAM
  { owner: 'connection', bytes: undefined }, // SETTINGS
  { owner: 'stream', bytes: undefined }, // PUSH_PROMISE
  { owner: 'connection', bytes: 8 }, // PING
  { owner: 'connection', bytes: undefined }, // GOAWAY
  { owner: 'both', bytes: 4 }, // WINDOW_UPDATE
  { owner: 'stream', bytes: undefined }, // CONTINUATION
];
const NEVER = (): boolean => false;
const EMPTY = Buffer.alloc(0);
/** The first bit of a stream's number is reserved. */
const STREAM_MASK = 2 ** 31 - 1;
const PRIORITY_BYTES = 5;
const BLOCK_BYTES_MAX = 32 * 1024;
