/** The two forms of the input of a client stream or a bidirectional stream: messages alone, or with a request. */

/** The messages that a caller sends on a stream. */
export type Messages = AsyncIterable<unknown> | Iterable<unknown>;

/** The input of a method that was defined by `withRequest`. */
export interface RequestAndMessages {
  readonly request: unknown;
  readonly messages: Messages;
}

export function isMessages(input: unknown): input is Messages {
  return typeof input === 'object' && input !== null && (Symbol.asyncIterator in input || Symbol.iterator in input);
}

/** What `pipeline` reads although it is not iterable: a generator function, a legacy stream, a `Blob` or a `TransformStream`. */
export function isPipelineSource(input: unknown): input is object {
  if (typeof input === 'function') return true;
  if (typeof input !== 'object' || input === null || isMessages(input)) return false;
  const isBlob = 'stream' in input && 'arrayBuffer' in input;
  return isBlob || ('pipe' in input && 'on' in input) || ('readable' in input && isMessages(input.readable));
}

export function isSource(input: unknown): boolean {
  return isMessages(input) || isPipelineSource(input);
}

/** The input decides, not the definition: a caller that knows a method only by name may send the request as the first message. */
export function hasRequest(input: unknown): input is RequestAndMessages {
  return typeof input === 'object' && input !== null && 'messages' in input && !isMessages(input);
}

export function messagesOf(input: unknown): Messages {
  return hasRequest(input) ? input.messages : (input as Messages);
}

/** Returns an input of the same form, with other messages. */
export function withMessages(input: unknown, messages: Messages): Messages | RequestAndMessages {
  return hasRequest(input) ? { request: input.request, messages } : messages;
}
