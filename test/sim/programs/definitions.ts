import * as v from 'valibot';
import { defineActor } from '../../../src/actors/index.js';
import {
  type AnyMethod,
  batched,
  bidiStream,
  clientStream,
  defineService,
  type MethodDefinition,
  type Service,
  serverStream,
  unary,
  withRequest,
} from '../../../src/rpc/index.js';
import type { Kind, MethodPlan, ServicePlan } from './program.js';

/** Defines a service or an actor type through the public API. */
export function define({ name, isActor, methods }: ServicePlan): Service {
  const definitions = Object.fromEntries(methods.map((method) => [method.name, defineMethod(method)]));
  return isActor ? defineActor(name, definitions as never) : defineService(name, definitions);
}

function defineMethod({ kind, isIdempotent, hasSchema, concurrency, hasRequest, isBuffered }: MethodPlan): AnyMethod {
  const method = DEFINERS[kind]({
    idempotent: isIdempotent,
    ...(hasSchema && { input: POSITIVE, output: POSITIVE }),
    ...(concurrency !== undefined && { concurrency }),
    ...(isBuffered && { bufferBytesMax: 1_024 }),
  });
  return hasRequest ? withRequest(method as MethodDefinition<'clientStream' | 'bidiStream'>, POSITIVE) : method;
}

const POSITIVE = v.pipe(v.number(), v.minValue(0));

const DEFINERS: Record<Kind, (options: object) => AnyMethod> = {
  unary,
  batched: (options) => batched({ sizeMax: 4, waitMs: 20, ...options }),
  serverStream,
  clientStream,
  bidiStream,
  actor: unary,
  actorStream: serverStream,
};
