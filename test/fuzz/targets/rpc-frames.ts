import { deepStrictEqual } from 'node:assert';
import { RpcError, SendBuffer } from '../../../src/base/index.js';
import { appendMessage, readPayload } from '../../../src/rpc/messages/payload.js';
import { readErrorBody } from '../../../src/rpc/wire/error-body.js';
import { writeErrorBody } from '../../../src/rpc/wire/error-writer.js';
import {
  beginFrame,
  endFrame,
  FLAG,
  FRAME,
  LANE_LENGTH_MAX,
  writeCallHead,
  writeEmptyFrame,
} from '../../../src/rpc/wire/frame.js';
import { RpcFrameReader } from '../../../src/rpc/wire/frame-reader.js';
import { readCallHead } from '../../../src/rpc/wire/head-reader.js';
import { encodeMessage } from '../../../src/rpc/wire/message.js';
import { decoded } from '../engine/decoded.js';

export function seeds(): Uint8Array[] {
  const out = new SendBuffer();
  const request = beginFrame(out, FRAME.REQUEST, FLAG.HEADERS, 1);
  writeCallHead(out, 500, 0, { trace: 'abc' });
  appendMessage(out, encodeMessage({ text: 'a' }));
  endFrame(out, request);
  const named = beginFrame(out, FRAME.OPEN, FLAG.NAMED, 2);
  writeCallHead(out, 0, Buffer.from('text.count'), undefined);
  endFrame(out, named);
  const failure = beginFrame(out, FRAME.ERROR, 0, 1);
  writeErrorBody(out, 7, RpcError.of('OVERLOADED', 'busy', { details: { queue: 3 }, retryAfterMs: 10 }));
  endFrame(out, failure);
  writeEmptyFrame(out, FRAME.CANCEL, 0, 2);
  return [Buffer.from(out.view(out.length))];
}

/** The first byte says where the stream is split: the frames must not depend on it. */
export function fuzz(data: Buffer): void {
  const stream = data.subarray(1);
  const split = (data[0] ?? 0) % (stream.length + 1);
  const whole = read([stream]);
  const inParts = read([stream.subarray(0, split), stream.subarray(split)]);
  deepStrictEqual(inParts, whole);
}

/** Returns what the frames contain, and the fault with which the stream ends, if any. */
export function read(parts: readonly Buffer[]): unknown[] {
  const seen: unknown[] = [];
  const source = { isTurnOver: () => false, putBack: () => undefined, keep: () => true };
  const onFrame = (type: number, flags: number, callId: number, bytes: Buffer, start: number, end: number): boolean => {
    seen.push([type, flags, callId, contentOf(type, flags, bytes, start, end)]);
    return true;
  };
  const reader = new RpcFrameReader(source, { onFrame }, LANE_LENGTH_MAX);
  for (const [at, part] of parts.entries()) {
    const fault = reader.push(part, at === parts.length - 1);
    if (fault === undefined) continue;
    seen.push(fault);
    break;
  }
  reader.release();
  return seen;
}

function contentOf(type: number, flags: number, bytes: Buffer, start: number, end: number): unknown {
  if (type === FRAME.ERROR) return { ...readErrorBody(bytes, start, end) };
  return decoded(['MESSAGE_UNDECODABLE', 'MESSAGE_TOO_LARGE'], () => {
    if (type !== FRAME.REQUEST && type !== FRAME.OPEN) return readPayload(flags, bytes, start, end, LANE_LENGTH_MAX);
    const head = { ...readCallHead(flags, bytes, start, end) };
    const { payloadStart } = head;
    const input = type === FRAME.OPEN ? undefined : readPayload(flags, bytes, payloadStart, end, LANE_LENGTH_MAX);
    return { ...head, payloadStart: payloadStart - start, input };
  });
}
