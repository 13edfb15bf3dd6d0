// Browsers load this file, so it imports single files of `base` instead of all of it.
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { FlotillaError } from '../base/errors/flotilla-error.js';
import type { MethodDefinition } from './service.js';

/**
 * Adds a request to a client stream or a bidirectional stream. Callers then pass `{ request, messages }`, and interceptors and
 * the handler receive the same. The handler starts only when the request has passed `schema`.
 *
 * ```ts
 * const upload = withRequest(clientStream<Uint8Array, Photo>(), z.object({ album: z.string() }));
 * ```
 *
 * On the wire, the request is the first message of the stream, which is also how `flotilla call` sends it. If the caller's definition
 * and the worker's disagree about whether there is one, the call fails with `INPUT_INVALID`. So give a deployed method a new name
 * when you add a request, and do not list the old one in `earlierNames`.
 *
 * @param schema any Standard Schema, or {@link unchecked}
 * @throws FlotillaError `SERVICE_INVALID` for another kind of method, or without a schema
 */
export function withRequest<D extends MethodDefinition<'clientStream' | 'bidiStream'>, Raw, Parsed>(
  method: D,
  schema: StandardSchemaV1<Raw, Parsed>,
): D & { readonly streamRequest: MessageSchema<Raw, Parsed> } {
  if (!['clientStream', 'bidiStream'].includes(method?.kind) || schema?.['~standard'] === undefined) {
    throw new FlotillaError('SERVICE_INVALID', 'withRequest needs a clientStream or bidiStream, and a Standard Schema');
  }
  return { ...method, streamRequest: schema };
}

/** A Standard Schema under a name of this package. With pnpm, the declarations of a program cannot refer to our dependencies. */
export interface MessageSchema<Raw, Parsed> extends StandardSchemaV1<Raw, Parsed> {}

/** Returns a schema that only declares a type, and accepts every value. */
export function unchecked<Value>(): MessageSchema<Value, Value> {
  return { '~standard': { version: 1, vendor: 'flotilla', validate: (value) => ({ value: value as Value }) } };
}
