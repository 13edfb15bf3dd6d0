import type { StandardSchemaV1 } from '@standard-schema/spec';
import { FlotillaError } from '../../base/errors/flotilla-error.js';
import { isPromise } from '../../base/realms.js';
import type { ClusterCallOptions, MethodErrors, ServiceClient } from '../../rpc/index.js';
import {
  type Accepted,
  defineService,
  type InputOf,
  type MethodDefinition,
  type OutputOf,
  type Service,
} from '../../rpc/service.js';
import { shardOfKey } from './shard-of-key.js';

/**
 * Defines an actor type: a service whose calls are addressed to a key. The result is an ordinary `Service` with inputs of the form
 * `{ key, input }`, and `at` returns the typed client of one key.
 *
 * ```ts
 * const Counter = defineActor('counter', { add: unary<number, number>() });
 * await Counter.at(client, 'visits').add(1);
 * ```
 *
 * @throws FlotillaError `SERVICE_INVALID` as `defineService`, and for client streams, `concurrency`, or `resume` without a stream
 */
export function defineActor<const M extends ActorMethods>(
  name: string,
  methods: M,
  options: ActorTypeOptions<M> = {},
): ActorType<M> {
  const resumes = (options.resume ?? {}) as Readonly<Record<string, Resume | undefined>>;
  for (const method of Object.keys(resumes)) {
    if (methods[method]?.kind !== 'serverStream')
      throw invalid(`${name}.${method} is not a server stream, so it cannot resume`);
  }
  const shardOf = (message: unknown): number => {
    const key = (message as Partial<KeyedInput> | undefined)?.key;
    return typeof key === 'string' ? shardOfKey(key) : 0;
  };
  const keyed = Object.entries(methods).map(([method, definition]): [string, MethodDefinition] => {
    const { kind, concurrency, concurrencyPerKey, batch, input } = definition;
    if (kind !== 'unary' && kind !== 'serverStream') {
      const what = kind === undefined ? 'not a method' : `a ${kind}`;
      throw invalid(`${name}.${method} is ${what}; define an actor's methods with unary() or serverStream()`);
    }
    if (batch !== undefined) throw invalid(`${name}.${method} is batched, but an actor runs one call at a time`);
    if ((concurrency ?? concurrencyPerKey) !== undefined)
      throw invalid(`${name}.${method} sets concurrency, but an actor runs one call at a time`);
    const resume = resumes[method] ?? definition.resume;
    const wrapped = { ...(input && { input: keyedSchema(input) }), ...(resume && { resume: keyedResume(resume) }) };
    return [method, { ...definition, shardOf, ...wrapped }];
  });
  const names = Object.keys(methods);
  const type: ActorType<M> = {
    ...(defineService(name, Object.fromEntries(keyed)) as Service<KeyedMethods<M>>),
    at(client, key) {
      const service = client.service(type as never) as Record<string, UntypedMethod>;
      const actor: Record<string, UntypedMethod> = {};
      for (const method of names)
        actor[method] = (input, given) => (service[method] as UntypedMethod)({ key, input }, given);
      return actor as ServiceClient<M, ClusterCallOptions>;
    },
  };
  return type;
}

export interface ActorType<M extends ActorMethods = ActorMethods> extends Service<KeyedMethods<M>> {
  /** Returns the typed client of one actor. It makes no request. A key has 1 to 512 characters. */
  at(client: ActorCaller, key: string): ServiceClient<M, ClusterCallOptions>;
}

export interface ActorTypeOptions<M extends ActorMethods> {
  /**
   * For server streams: returns the input that continues a stream after its last message. A `ClusterClient` then opens the stream
   * again when the actor moves or its worker dies. Default: the stream fails with `ACTOR_LOST` or `CONNECTION_LOST`.
   */
  readonly resume?: {
    readonly [Name in keyof M]?: (input: SentInput<M[Name]>, last: OutputOf<M[Name]>) => SentInput<M[Name]>;
  };
}

/** A `ClusterClient`, `context.client`, or a browser client. */
export interface ActorCaller {
  service(service: never): unknown;
}

export type ActorMethods = Readonly<Record<string, MethodDefinition<'unary' | 'serverStream'>>>;

/** The message of a call to an actor. */
export interface KeyedInput<In = unknown> {
  readonly key: string;
  readonly input: In;
}

export type KeyedMethods<M extends ActorMethods> = {
  readonly [Name in keyof M]: M[Name] extends MethodDefinition<infer Kind, infer _In, infer Out>
    ? MethodDefinition<Kind, KeyedInput<SentInput<M[Name]>>, Out> & ErrorsOf<M[Name]>
    : never;
};

type ErrorsOf<D> = D extends MethodErrors<infer Schemas> ? MethodErrors<Schemas> : unknown;
type SentInput<D> =
  D extends MethodDefinition<infer _Kind, infer _In, infer _Out, infer Raw> ? Accepted<Raw, InputOf<D>> : never;
type UntypedMethod = (input: unknown, options: unknown) => unknown;
type Resume = (input: unknown, last: unknown) => unknown;

function keyedResume(resume: Resume): Resume {
  return (message, last) => {
    const { key, input } = message as KeyedInput;
    return { key, input: resume(input, last) };
  };
}

/** Applies a schema to the `input` of a message. The worker checks the key. */
function keyedSchema(schema: StandardSchemaV1): StandardSchemaV1 & { partSchema: StandardSchemaV1 } {
  const validate = (message: unknown): ReturnType<StandardSchemaV1['~standard']['validate']> => {
    const { key, input } = (message ?? {}) as Partial<KeyedInput>;
    if (typeof key !== 'string')
      return { issues: [{ message: 'an actor takes { key, input }, with a string as key' }] };
    const wrap = (result: StandardSchemaV1.Result<unknown>): StandardSchemaV1.Result<unknown> =>
      result.issues === undefined ? { value: { key, input: result.value } } : result;
    const result = schema['~standard'].validate(input);
    return isPromise(result) ? result.then(wrap) : wrap(result);
  };
  // The server chooses by the vendor and `partSchema` how to run a schema.
  return { '~standard': { version: 1, vendor: schema['~standard'].vendor, validate }, partSchema: schema };
}

function invalid(message: string): FlotillaError {
  return new FlotillaError('SERVICE_INVALID', message);
}
