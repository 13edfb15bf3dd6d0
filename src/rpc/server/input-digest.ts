/** Identifies a rejected input, so that a worker whose nested call has failed can tell whether its own caller has sent that input. */
import { hash } from 'node:crypto';
import { isRecord, LIMITS, objectOf, type RpcError, rejectedInputOf } from '../../base/index.js';
import { readPayload } from '../messages/payload.js';
import { encodeMessage, joinedMessage } from '../wire/message.js';

/**
 * Covers the error's text too, because a handler may add to it in place. The order of keys does not count. `undefined` for a large
 * input, whose keys would take long to sort, and for a missing one, which anybody can guess.
 */
export function rejectionDigest(input: unknown, { message, details }: RpcError): string | undefined {
  try {
    if (input === undefined || input === null || bytesOf(input).length > INPUT_BYTES_MAX) return undefined;
    // The rest of a long message is not sent.
    const text = message.slice(0, LIMITS.errorMessageCharsMax - 1);
    return hash('sha256', bytesOf(sortKeys([input, text, details])), 'base64');
  } catch {
    // No message can hold it.
    return undefined;
  }
}

/** The message of a call as it has arrived. The decoded one proves nothing, because a schema or a handler may add a secret to it. */
export interface EncodedRequest {
  readonly flags: number;
  /** A string, which is the cheapest copy of a few bytes. */
  readonly latin1: string;
}

/**
 * Copies the requests of one method for {@link isRejectionOf}. That costs up to 8 % of a call's CPU time, so a method that shows no
 * sign of nested calls stops paying for it.
 */
export class RequestCopier {
  private copiesLeft = TRIAL_CALLS;

  /** @param sizeBytes the size of the message after decompression */
  copy(flags: number, bytes: Buffer, start: number, end: number, sizeBytes: number): EncodedRequest | undefined {
    if (this.copiesLeft === 0 || Math.max(sizeBytes, end - start) > INPUT_BYTES_MAX) return undefined;
    this.copiesLeft -= 1;
    return { flags, latin1: bytes.toString('latin1', start, end) };
  }

  onNestedCall(): void {
    this.copiesLeft = Number.POSITIVE_INFINITY;
  }
}

/** Whether the error is a schema's rejection of this request, or of one of its fields. */
export function isRejectionOf(request: EncodedRequest | undefined, error: RpcError): boolean {
  const digest = rejectedInputOf(error);
  if (digest === undefined || request === undefined) return false;
  const bytes = Buffer.from(request.latin1, 'latin1');
  const parts = [readPayload(request.flags, bytes, 0, bytes.length, INPUT_BYTES_MAX)];
  // The loop also visits the parts that it adds, such as the `input` of an actor's message.
  for (const part of parts) {
    const fields = isRecord(part) ? Object.values(part) : [];
    if (parts.length - 1 + fields.length <= FIELDS_MAX) parts.push(...fields);
  }
  return parts.some((part) => rejectionDigest(part, error) === digest);
}

function bytesOf(value: unknown): Uint8Array {
  return joinedMessage(encodeMessage(value, 'input'));
}

/** Returns a copy in which the keys of all plain objects are sorted. */
export function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return objectOf(entries.map(([key, member]) => [key, sortKeys(member)]));
}

const INPUT_BYTES_MAX = 64 * 1024;
/** Copying stops if this many first calls make no nested call. It resumes with the first that does, whose own message is withheld. */
const TRIAL_CALLS = 1_000;
/** Each field could be a guess at an internal value. */
const FIELDS_MAX = 16;
