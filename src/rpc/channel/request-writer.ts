import type { SendBuffer } from '../../base/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { appendMessage, compressMessage } from '../messages/payload.js';
import type { RequestCompression } from '../messages/request-compression.js';
import { encodeMethodName, writeCallHead } from '../wire/call-head.js';
import { beginFrame, endFrame, FLAG, FRAME } from '../wire/frame.js';
import { type EncodedMessage, encodedBytes } from '../wire/message.js';

/** Writes the frames that begin the calls of one connection. Methods go by name until the server has told their numbers. */
export class RequestWriter {
  private readonly compression: RequestCompression;
  private readonly methodNumbers = new Map<string, number>();

  constructor(compression: RequestCompression) {
    this.compression = compression;
  }

  /** Takes the names of the methods from the server's hello. */
  learn(methods: readonly string[]): void {
    for (const [number, name] of methods.entries()) this.methodNumbers.set(name, number);
  }

  /** Appends a REQUEST frame. @throws RpcError `INPUT_INVALID` (headers); a part of the frame remains then */
  writeRequest(
    out: SendBuffer,
    id: number,
    method: MethodRef,
    encoded: EncodedMessage,
    options: CallOptions | undefined,
    timeoutMs: number,
  ): void {
    const { compression } = this;
    const packed = compression.applies(options, encodedBytes(encoded))
      ? compressMessage(encoded, compression.algorithm)
      : undefined;
    const mark = this.begin(
      out,
      FRAME.REQUEST,
      packed === undefined ? 0 : FLAG.COMPRESSED,
      id,
      method,
      options,
      timeoutMs,
    );
    if (packed === undefined) appendMessage(out, encoded);
    else out.append(packed);
    endFrame(out, mark);
  }

  /** Appends an OPEN frame. @throws RpcError `INPUT_INVALID` (headers) */
  writeOpen(out: SendBuffer, id: number, method: MethodRef, options: CallOptions | undefined, timeoutMs: number): void {
    endFrame(out, this.begin(out, FRAME.OPEN, 0, id, method, options, timeoutMs));
  }

  private begin(
    out: SendBuffer,
    type: number,
    payloadFlags: number,
    id: number,
    { name }: MethodRef,
    options: CallOptions | undefined,
    timeoutMs: number,
  ): number {
    const number = this.methodNumbers.get(name);
    const headers = options?.headers;
    const flags = payloadFlags | (number === undefined ? FLAG.NAMED : 0) | (headers === undefined ? 0 : FLAG.HEADERS);
    const mark = beginFrame(out, type, flags, id);
    writeCallHead(out, timeoutMs, number ?? nameBytes(name), headers);
    return mark;
  }
}

const methodNames = new Map<string, Buffer>();

function nameBytes(name: string): Buffer {
  let encoded = methodNames.get(name);
  if (encoded === undefined) {
    encoded = encodeMethodName(name);
    if (methodNames.size < 4_096) methodNames.set(name, encoded);
  }
  return encoded;
}
