/** The framing of Connect's streams: `| flags u8 | length u32, big-endian | JSON |`. */

export interface ConnectEnvelope {
  readonly flags: number;
  readonly text: string;
  /** Set on the parts of a large payload: the number of bytes that follow this one. */
  readonly missingBytes?: number;
}

/** The flag of the last envelope of a response, which has the error and the trailers. */
export const END_STREAM = 0x02;
/** The flag of an envelope that only keeps the response open. It holds the maximum time until the next one, in milliseconds. */
export const KEEP_ALIVE = 0x80;
export const ENVELOPES_TYPE = 'application/connect+json';
export const HEAD_BYTES = 5;

export function encodeEnvelope(flags: number, text: string): Uint8Array<ArrayBuffer> {
  const payload = new TextEncoder().encode(text);
  const bytes = new Uint8Array(HEAD_BYTES + payload.length);
  bytes[0] = flags;
  new DataView(bytes.buffer).setUint32(1, payload.length);
  bytes.set(payload, HEAD_BYTES);
  return bytes;
}

/**
 * @param checkLength receives the length of each payload before it is buffered, and throws to reject it
 * @param wholeBytesMax a larger payload is not buffered, but yielded in parts
 * @throws TypeError when the bytes end within an envelope, or are not UTF-8
 */
export async function* readEnvelopes(
  chunks: AsyncIterable<Uint8Array>,
  checkLength?: (bytes: number) => void,
  wholeBytesMax = Number.POSITIVE_INFINITY,
): AsyncGenerator<ConnectEnvelope, void, undefined> {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  const head = new DataView(new ArrayBuffer(HEAD_BYTES));
  let headBytes = 0;
  let missingBytes = 0;
  let text = '';
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      if (headBytes < HEAD_BYTES) {
        head.setUint8(headBytes++, chunk[at++] as number);
        if (headBytes < HEAD_BYTES) continue;
        missingBytes = head.getUint32(1);
        checkLength?.(missingBytes);
      }
      const part = chunk.subarray(at, at + missingBytes);
      at += part.length;
      missingBytes -= part.length;
      text += decoder.decode(part, { stream: missingBytes > 0 });
      const flags = head.getUint8(0);
      if (head.getUint32(1) > wholeBytesMax) yield { flags, text, missingBytes };
      else if (missingBytes > 0) break;
      else yield { flags, text };
      if (missingBytes === 0) headBytes = 0;
      text = '';
    }
  }
  if (headBytes > 0) throw new TypeError('the body ends within an envelope');
}

/** Iterates over a body, which Safari's streams cannot do. Leaving the loop cancels the body. `watch` wraps each read. */
export async function* chunksOf(
  body: ReadableStream<Uint8Array> | null,
  watch = <T>(read: Promise<T>): Promise<T> => read,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (body === null) return;
  const reader = body.getReader();
  try {
    for (let next = await watch(reader.read()); !next.done; next = await watch(reader.read())) yield next.value;
  } finally {
    reader.cancel().catch(() => undefined);
  }
}
