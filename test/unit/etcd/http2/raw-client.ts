import { EventEmitter } from 'node:events';
import type { Socket } from 'node:net';
import { type AcceptStream, Http2Connection } from '../../../../src/etcd/http2/connection.js';
import { FLAG, FRAME, FRAME_HEAD_BYTES, frameOf, PREFACE, settingsFrame } from '../../../../src/etcd/http2/frame.js';
import { encodeHeaders } from '../../../../src/etcd/http2/header-encoder.js';
import { ChunkScheduler, systemClock } from '../../../../src/system/index.js';

/** A frame from the server, with its payload and, for an error, its code. */
export interface Answer {
  readonly type: number;
  readonly stream: number;
  readonly payload: Buffer;
}

/** A client that writes arbitrary frames, without a socket. */
export class RawClient {
  nowMs = 0;
  private readonly socket = new MemorySocket();

  constructor(accept: AcceptStream) {
    const clock = { ...systemClock, nowMs: () => this.nowMs };
    new Http2Connection(this.socket as unknown as Socket, accept, clock, new ChunkScheduler(clock));
    this.socket.emit('data', Buffer.concat([PREFACE, settingsFrame([])]));
  }

  /** Sends frames, and returns what the server answers. */
  async send(...frames: readonly Buffer[]): Promise<Answer[]> {
    await new Promise(setImmediate);
    this.socket.written = [];
    this.socket.emit('data', Buffer.concat(frames));
    await new Promise(setImmediate);
    return answersIn(Buffer.concat(this.socket.written));
  }

  /** The error that the server reports: `connection 1` or `stream 1` with the error code, or nothing. */
  async errorOf(...frames: readonly Buffer[]): Promise<string | undefined> {
    for (const { type, payload } of await this.send(...frames)) {
      if (type === FRAME.goAway) return `connection ${payload.readUInt32BE(4)}`;
      if (type === FRAME.reset) return `stream ${payload.readUInt32BE(0)}`;
    }
    return undefined;
  }
}

export const REQUEST: readonly (readonly [string, string])[] = [
  [':method', 'POST'],
  [':scheme', 'http'],
  [':path', '/'],
];

export function headersFrame(stream: number, headers = REQUEST, flags: number = FLAG.endHeaders): Buffer {
  return frameOf(FRAME.headers, flags, stream, encodeHeaders(headers));
}

export function dataFrame(stream: number, text: string, flags = 0): Buffer {
  return frameOf(FRAME.data, flags, stream, Buffer.from(text));
}

function answersIn(bytes: Buffer): Answer[] {
  const answers: Answer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + FRAME_HEAD_BYTES + bytes.readUIntBE(at, 3);
    const payload = bytes.subarray(at + FRAME_HEAD_BYTES, end);
    answers.push({ type: bytes[at + 3]!, stream: bytes.readUInt32BE(at + 5), payload });
    at = end;
  }
  return answers;
}

class MemorySocket extends EventEmitter {
  readonly writable = true;
  readonly writableLength = 0;
  readonly destroyed = false;
  written: Buffer[] = [];
  setNoDelay(): void {}
  setKeepAlive(): void {}
  pause(): void {}
  resume(): void {}
  end(): void {}
  destroySoon(): void {}
  destroy(): void {}
  cork(): void {}
  uncork(): void {}
  write(bytes: Buffer): boolean {
    this.written.push(bytes);
    return true;
  }
}
