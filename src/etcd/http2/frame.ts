/** The parts of RFC 9113 that a gRPC server needs. */
export const FRAME = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const FLAG = { endStream: 0x1, ack: 0x1, endHeaders: 0x4, padded: 0x8, priority: 0x20 } as const;

export const SETTING = { enablePush: 2, concurrentStreams: 3, windowBytes: 4, frameBytes: 5 } as const;

export const ERROR = {
  none: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  cancel: 8,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

export const FRAME_HEAD_BYTES = 9;
/** The client's connection preface. */
export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');
/** Maximum payload size of a frame, unless the other side allows more. */
export const FRAME_BYTES = 16_384;
export const WINDOW_BYTES_INITIAL = 65_535;
export const WINDOW_BYTES_MAX = 2 ** 31 - 1;

/** A client error that is fatal to the connection. */
export class ConnectionError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function protocolError(message: string): ConnectionError {
  return new ConnectionError(ERROR.protocol, message);
}

/** The payload of a DATA or HEADERS frame without its padding. @throws ConnectionError */
export function unpadded(payload: Buffer, flags: number): Buffer {
  if ((flags & FLAG.padded) === 0) return payload;
  const padding = payload[0] ?? payload.length;
  if (padding >= payload.length) throw protocolError('a frame has more padding than bytes');
  return payload.subarray(1, payload.length - padding);
}

export function writeFrameHead(
  bytes: Buffer,
  at: number,
  { type, flags, stream, length }: { type: number; flags: number; stream: number; length: number },
): void {
  bytes[at] = length >>> 16;
  bytes[at + 1] = (length >>> 8) & 0xff;
  bytes[at + 2] = length & 0xff;
  bytes[at + 3] = type;
  bytes[at + 4] = flags;
  bytes.writeUInt32BE(stream, at + 5);
}

/** The head of a frame whose payload is written separately. */
export function frameHead(type: number, flags: number, stream: number, length: number): Buffer {
  const head = Buffer.allocUnsafe(FRAME_HEAD_BYTES);
  writeFrameHead(head, 0, { type, flags, stream, length });
  return head;
}

export function frameOf(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEAD_BYTES + payload.length);
  writeFrameHead(frame, 0, { type, flags, stream, length: payload.length });
  frame.set(payload, FRAME_HEAD_BYTES);
  return frame;
}

export function uint32(...values: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(values.length * 4);
  for (const [at, value] of values.entries()) bytes.writeUInt32BE(value, at * 4);
  return bytes;
}

/** @param values pairs of a setting and its value */
export function settingsFrame(values: readonly (readonly [setting: number, value: number])[]): Buffer {
  const payload = Buffer.allocUnsafe(values.length * 6);
  for (const [at, [setting, value]] of values.entries()) {
    payload.writeUInt16BE(setting, at * 6);
    payload.writeUInt32BE(value, at * 6 + 2);
  }
  return frameOf(FRAME.settings, 0, 0, payload);
}

/** What a SETTINGS frame of a client changes. */
export interface Http2Settings {
  /** The initial send window of each stream. */
  windowBytes: number | undefined;
  frameBytes: number | undefined;
}

/**
 * Reads and checks the payload of a SETTINGS frame (RFC 9113, section 6.5.2). If a setting is repeated, the last value wins.
 *
 * @throws ConnectionError
 */
export function readSettings(payload: Buffer): Http2Settings {
  if (payload.length % 6 !== 0) throw new ConnectionError(ERROR.frameSize, 'a setting has 6 bytes');
  const settings: Http2Settings = { windowBytes: undefined, frameBytes: undefined };
  for (let at = 0; at < payload.length; at += 6) {
    const value = payload.readUInt32BE(at + 2);
    switch (payload.readUInt16BE(at)) {
      case SETTING.enablePush:
        if (value > 1) throw protocolError('SETTINGS_ENABLE_PUSH is 0 or 1');
        break;
      case SETTING.windowBytes:
        if (value > WINDOW_BYTES_MAX) throw new ConnectionError(ERROR.flowControl, 'a window is too large');
        settings.windowBytes = value;
        break;
      case SETTING.frameBytes:
        if (value < FRAME_BYTES || value > FRAME_BYTES_MAX)
          throw protocolError('SETTINGS_MAX_FRAME_SIZE is out of range');
        settings.frameBytes = value;
        break;
      default: // Unknown settings are ignored. The table for headers that the client offers is not used.
    }
  }
  return settings;
}

const FRAME_BYTES_MAX = 2 ** 24 - 1;
