import { randomUUID } from 'node:crypto';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import {
  bidiStream,
  clientStream,
  defineService,
  type Headers,
  implement,
  serverStream,
  unary,
} from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';

/** Each method returns the application headers that it has received. */
export const Echo = defineService('echo', {
  one: unary<void, Headers>(),
  download: serverStream<void, Headers>(),
  upload: clientStream<number, Headers>(),
  chat: bidiStream<number, Headers>(),
  secondAttempt: unary<void, Headers>({ idempotent: true }),
});

export const echo = implement(Echo, {
  one: (_input, { headers }) => ofApplication(headers),
  download: (_input, { headers }) => [ofApplication(headers)],
  upload: (_inputs, { headers }) => ofApplication(headers),
  async *chat(_inputs, { headers }) {
    yield ofApplication(headers);
  },
  secondAttempt(_input, context): Promise<Headers> {
    if (jobOf(context)?.attempt === 1) throw new Error('not yet');
    return context.client.service(Echo).one();
  },
});

export const Relay = defineActor('relay', { ask: unary<void, Headers>() });

export const relay = implementActor(Relay, {
  state: () => 0,
  leaseMs: '30s',
  handlers: { ask: (_actor, _input, { client }) => client.service(Echo).one() },
});

export const Front = defineService('front', {
  /** Makes a nested call of each kind, with the input as its explicit headers. */
  everyKind: unary<Headers, Record<string, unknown>>(),
});

export const front = implement(Front, {
  async everyKind(headers, context) {
    const { client } = context;
    const calls = client.service(Echo);
    const stored = jobs(client).service(Echo);
    return {
      unary: await calls.one(undefined, { headers }),
      byName: await client.callWorker('echo.one', undefined, undefined, { headers }),
      serverStream: await first(calls.download(undefined, { headers })),
      clientStream: await calls.upload([1], { headers }),
      bidiStream: await first(calls.chat([1], { headers })),
      actor: await Relay.at(client, 'shared').ask(undefined, { headers }),
      job: await (await stored.secondAttempt(undefined, { headers, backoffMs: 1 })).result(),
      child: await (await stored.one(undefined, { id: randomUUID(), headers, parent: context })).result(),
    };
  },
});

async function first(messages: AsyncIterable<Headers>): Promise<Headers | undefined> {
  for await (const message of messages) return message;
  return undefined;
}

function ofApplication(headers: Headers): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !name.startsWith('flotilla-')));
}
