/** Handlers that fail in the way that their input names. Pools load this module too. */
import { createReadStream } from 'node:fs';
import * as v from 'valibot';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { RpcError } from '../../../src/base/index.js';
import { jobs } from '../../../src/jobs/index.js';
import {
  batched,
  bidiStream,
  type CallContext,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';

export const SECRET = 'hunter2';

export const Failing = defineService('failing', { run: unary<string, unknown>(), submit: unary<Form, unknown>() });

export const Inner = defineService('inner', {
  unary: unary({ input: v.number(), output: v.number() }),
  queued: unary({ input: v.number(), concurrency: 1 }),
  batched: batched({ input: v.number(), sizeMax: 1, waitMs: 1 }),
  stream: serverStream({ input: v.number() }),
  slow: unary({ input: v.pipeAsync(v.number()) }),
  brokenSchema: serverStream({ input: v.custom(crash) }),
  upload: clientStream<unknown, void>(),
  both: bidiStream<unknown, unknown>(),
  deny: unary<void, never>(),
});
const Unserved = defineService(SECRET, { run: unary<number, unknown>() });
const Careless = defineActor('careless', { saveTwice: unary<number, unknown>(), add: unary({ input: v.number() }) });

export const INNER_SERVICES = [
  implement(Inner, {
    unary: () => INVALID,
    queued: () => 1,
    batched: (inputs) => inputs,
    stream: () => [],
    slow: () => 1,
    brokenSchema: () => [],
    upload: readAll,
    both: (inputs) => inputs,
    deny: () => raise(new RpcError('PERMISSION_DENIED', `workers may not read ${SECRET}`)),
  }),
  implementActor(Careless, {
    state: () => 0,
    handlers: { saveTwice: (actor) => Promise.all([actor.save(1), actor.save(2)]), add() {} },
  }),
];

const FILTERED = { filter: `tenant=${SECRET}` };

type Failure = (client: CallContext['client']) => unknown;

/** Each fails with an error that quotes the secret, and has this code and reason at the caller. */
export const ACCIDENTS: Record<string, readonly [outcome: string, fail: Failure]> = {
  'a call without a worker': ['unavailable APPLICATION', (client) => client.service(Unserved).run(1)],
  'an invalid input': ['internal HANDLER_FAILED', (client) => client.service(Inner).unary(INVALID)],
  'an invalid output': ['internal OUTPUT_INVALID', (client) => client.service(Inner).unary(1)],
  'an unsendable header': [
    'internal HANDLER_FAILED',
    (client) => client.service(Inner).unary(1, { headers: { [SECRET]: 1 as never } }),
  ],
  'an invalid filter': [
    'internal HANDLER_FAILED',
    (client) =>
      client
        .service(Inner)
        .unary(1, { filter: `${SECRET} ((` })
        .catch((error) => raise(RpcError.from(error))),
  ],
  'a converted exception': ['unknown APPLICATION', () => raise(RpcError.from(new Error(SECRET)))],
  "a source's converted exception": [
    'unknown APPLICATION',
    (client) => readAll(client.service(Inner).both(failingWith(RpcError.from(new Error(SECRET))))),
  ],
  'a key of the store': ['internal HANDLER_FAILED', (client) => client.metadata.get(SECRET)],
  'a queued call': ['internal HANDLER_FAILED', (client) => client.service(Inner).queued(INVALID)],
  'a batched call': ['internal HANDLER_FAILED', (client) => client.service(Inner).batched(INVALID)],
  'a server stream': ['internal HANDLER_FAILED', (client) => readAll(client.service(Inner).stream(INVALID))],
  'a schema that throws': ['internal APPLICATION', (client) => readAll(client.service(Inner).brokenSchema(1))],
  'an upload of a missing file': [
    'unknown APPLICATION',
    (client) => client.service(Inner).upload(createReadStream(new URL(SECRET, import.meta.url))),
  ],
  'an upload whose generator throws': ['unknown APPLICATION', (client) => client.service(Inner).upload(crashing())],
  'a bidirectional stream': ['unknown APPLICATION', (client) => readAll(client.service(Inner).both(crashing()))],
  'a broadcast': [
    'internal HANDLER_FAILED',
    async (client) => {
      for (const result of await client.callAllWorkers('inner.unary', SECRET)) if (!result.ok) throw result.error;
    },
  ],
  'an abort reason': [
    'unavailable APPLICATION',
    async (client) => {
      const reason = await client
        .service(Unserved)
        .run(1)
        .catch((error: unknown) => error);
      await client.service(Inner).queued(1, { signal: AbortSignal.abort(reason) });
    },
  ],
  'an actor': [
    'failed_precondition APPLICATION',
    (client) => client.service(Careless).saveTwice({ key: SECRET, input: 1 }),
  ],
  'a job with an invalid input': [
    'internal HANDLER_FAILED',
    async (client) => (await jobs(client).service(Inner).unary(INVALID)).result(),
  ],
  'an unknown option': [
    'internal HANDLER_FAILED',
    (client) =>
      jobs(client)
        .service(Inner)
        .unary(1, { [SECRET]: 1 } as never),
  ],
  'a copy that quotes the message': [
    'unavailable APPLICATION',
    (client) =>
      client
        .service(Unserved)
        .run(1)
        .catch((error: RpcError) => raise(error.copy({}, `sorry: ${error.message}`))),
  ],
  'a copy with a new message': [
    'internal HANDLER_FAILED',
    (client) =>
      client
        .service(Inner)
        .unary(INVALID)
        .catch((error: RpcError) => raise(error.copy({}, `not ${SECRET}`))),
  ],
  "another handler's denial": ['internal HANDLER_FAILED', (client) => client.service(Inner).deny()],
  "a job's denial": ['internal HANDLER_FAILED', async (client) => (await jobs(client).service(Inner).deny()).result()],
  'a filter of a call': ['unavailable APPLICATION', (client) => client.service(Inner).unary(1, FILTERED)],
  'a filter of a queued call': [
    'deadline_exceeded DEADLINE',
    (client) => client.service(Inner).queued(1, { ...FILTERED, timeoutMs: 20 }),
  ],
  'a filter of a stream': ['unavailable APPLICATION', (client) => readAll(client.service(Inner).stream(1, FILTERED))],
  'a filter of an upload': ['unavailable APPLICATION', (client) => client.service(Inner).upload([], FILTERED)],
  'a filter of a bidirectional stream': [
    'unavailable APPLICATION',
    (client) => readAll(client.service(Inner).both([], FILTERED)),
  ],
  'a job': [
    'unavailable APPLICATION',
    async (client) => (await jobs(client).service(Failing).run('a call without a worker')).result(),
  ],
};

export const SHOWN = { message: 'for the user', details: { item: 'sail' } };

const SHARED = RpcError.of('INPUT_INVALID', SHOWN.message, SHOWN);

export const DELIBERATE: Record<string, Failure> = {
  'an error': () => raise(new RpcError('NOT_FOUND', SHOWN.message, SHOWN)),
  'a rejection of the input': () => raise(RpcError.of('INPUT_INVALID', SHOWN.message, SHOWN)),
  'a rejection of the user': () => raise(RpcError.of('UNAUTHENTICATED', SHOWN.message, SHOWN)),
  "a source's rejection": (client) => client.service(Inner).upload(failingWith(SHARED)),
  "a child job's error": async (client) => (await jobs(client).service(Failing).run('an error')).result(),
  'a new error with a cause': (client) =>
    client
      .service(Unserved)
      .run(1)
      .catch((error: RpcError) => raise(new RpcError(error.code, SHOWN.message, { ...SHOWN, cause: error }))),
  'an abort reason of its own': (client) =>
    client.service(Inner).queued(1, { signal: AbortSignal.abort(new RpcError('ABORTED', SHOWN.message, SHOWN)) }),
};

export function run(name: string, { client }: Pick<CallContext, 'client'>): unknown {
  return (ACCIDENTS[name]?.[1] ?? DELIBERATE[name])?.(client);
}

/** `use` names what the handler does with it. Every schema of `Inner` rejects the form and its fields. */
export interface Form {
  readonly use: string;
  readonly email: string;
}

type FormUse = (form: Form, client: CallContext['client']) => unknown;

/** The nested input is what the HTTP client has sent, but only the handler knows that. */
export const PASSED_ON: Record<string, FormUse> = {
  'a call': (form, client) => client.service(Inner).unary(form as never),
  'a call, which gets one field': ({ email }, client) => client.service(Inner).unary(email as never),
  'an asynchronous schema': (form, client) => client.service(Inner).slow(form as never),
  'a queued call': (form, client) => client.service(Inner).queued(form as never),
  'a batched call': (form, client) => client.service(Inner).batched(form as never),
  'a server stream': (form, client) => readAll(client.service(Inner).stream(form as never)),
  'an actor': (form, client) => Careless.at(client, SECRET).add(form as never),
};

const rethrown: FormUse = (form, client) =>
  client
    .service(Inner)
    .unary(form as never)
    .catch(({ message, details }: RpcError) => raise(RpcError.of('INPUT_INVALID', message, { details })));

export function submit(form: Form, { client }: Pick<CallContext, 'client'>): unknown {
  return (PASSED_ON[form.use] ?? rethrown)(form, client);
}

const INVALID = SECRET as never;

async function readAll(messages: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of messages);
}

async function* crashing(): AsyncGenerator<number> {
  yield 1;
  crash();
}

async function* failingWith(error: RpcError): AsyncGenerator<number> {
  yield 1;
  throw error;
}

function crash(): never {
  throw new Error(`the password is ${SECRET}`);
}

function raise(error: RpcError): never {
  throw error;
}

export const Threaded = defineService('threaded', Failing.methods);
export const threaded = implement(Threaded, { run, submit });
export const Forked = defineService('forked', Failing.methods);
export const forked = implement(Forked, { run, submit });
