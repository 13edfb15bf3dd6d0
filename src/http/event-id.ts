/**
 * The id of a server-sent event holds the input that continues the stream after it, so any gateway can resume. It is the
 * difference from the request's input, which may be large: `HEAD.TAIL.MIDDLE`, the numbers of bytes that the JSON of both begins
 * and ends with, and the bytes between them in base64url.
 */

import { stringifyMessage } from './browser/json-form.js';
import { Rejection } from './errors.js';
import type { HttpRequest } from './http-message.js';
import { parseRequestJson } from './request-json.js';

export class EventIds {
  private readonly first: Buffer;

  constructor(input: unknown) {
    this.first = Buffer.from(stringifyMessage(input));
  }

  /** @throws RangeError if a proxy would reject the id as a header */
  idOf(input: unknown): string {
    const { first } = this;
    const next = Buffer.from(stringifyMessage(input));
    const sharedMax = Math.min(first.length, next.length);
    let head = 0;
    let tail = 0;
    while (head < sharedMax && first[head] === next[head]) head++;
    while (head + tail < sharedMax && first[first.length - 1 - tail] === next[next.length - 1 - tail]) tail++;
    if (next.length - head - tail > CHANGED_BYTES_MAX) {
      throw new RangeError(
        `resume changes more than ${CHANGED_BYTES_MAX} bytes of the input, too many for an event id`,
      );
    }
    return `${head}.${tail}.${next.toString('base64url', head, next.length - tail)}`;
  }

  /** @throws RpcError `INPUT_INVALID` */
  inputOf(id: string): unknown {
    const { first } = this;
    const [, head, tail, middle = ''] = ID.exec(id) ?? [];
    const tailStart = first.length - Number(tail);
    try {
      if (!(Number(head) <= tailStart)) throw new RangeError('the lengths exceed the input');
      const parts = [first.subarray(0, Number(head)), Buffer.from(middle, 'base64url'), first.subarray(tailStart)];
      return parseRequestJson(Buffer.concat(parts));
    } catch {
      throw new Rejection('INPUT_INVALID', 'last-event-id is not the id of an event of this request');
    }
  }
}

/** A page cannot set the header on a new `EventSource`, so it may use the query instead. */
export function lastEventId({ headers, url }: HttpRequest): string | undefined {
  return headers.get('last-event-id') || url.searchParams.get('lastEventId') || undefined;
}

/** The id of the last event of a resumable stream. */
export const END_ID = 'end';
const ID = /^(\d+)\.(\d+)\.([\w-]*)$/;
/** In base64 this fits into nginx's default limit of 8 KiB for a header. */
const CHANGED_BYTES_MAX = 6_000;
