/** What one tenant can own, and what the other can try with the same id. */
import { setTimeout } from 'node:timers/promises';
import { childrenOf, type JobMethod, jobs } from '../../../src/jobs/index.js';
import { definePartitioned } from '../../../src/partitions/index.js';
import { until } from '../cluster/support.js';
import { Bank, Branch, Lockers, Vault } from './bank.js';
import { Feed, type Subscription } from './feed.js';
import type { Party } from './party.js';

/** Something that a tenant has begun. */
export interface Work {
  /** Reads the outcome, as often as asked. It contains a marker of the tenant. */
  outcome(): Promise<unknown>;
  /** What the other tenant can try against it. */
  readonly moves?: Moves;
}

export interface Subject {
  begin(party: Party, id: string, service: string): Promise<Work>;
  /** What the outcome contains, if not a marker of its tenant. */
  readonly expected?: RegExp;
}

export type Moves = Record<string, (other: Party) => unknown>;

type InputOf = (party: Party, id: string) => unknown;

const ownInput: InputOf = (party) => party.input;
const sameInput: InputOf = () => 'may';
/** Ids that differ keep the parents apart, so that only their children collide. */
const order: InputOf = (party, id) => ({ child: id, text: party.input });

function call(method: string, inputOf = sameInput): Subject {
  const begin = async (party: Party, id: string, service: string) => ({
    outcome: () =>
      party.client.callWorker(`${service}.${method}`, inputOf(party, id), party.options.filter, party.options),
  });
  return { begin };
}

const STREAM: Subject = {
  begin: async ({ client }, _id, service) => ({
    async outcome() {
      const lines: string[] = [];
      for await (const line of client.service(service === 'bank' ? Bank : Branch).lines('may')) lines.push(line);
      return lines;
    },
  }),
};

/** The ways to follow a tenant's feed. Each yields the texts of its events. */
export const FEEDS: Record<string, (party: Party, until: Subscription['until'] & {}) => AsyncIterable<string>> = {
  async *directly({ client, input }, until) {
    for await (const { text } of client.service(Feed).follow({ account: input, until })) yield text;
  },
  'through a handler': ({ client, input }, until) => client.service(Bank).relay({ account: input, until }),
  'through a pool': ({ client, input }, until) => client.service(Branch).relay({ account: input, until }),
};

function resumed(follow: (typeof FEEDS)[string]): Subject {
  const begin = async (party: Party) => ({ outcome: () => Array.fromAsync(follow(party, 'failure')) });
  return { begin, expected: LAST_EVENT };
}

const LAST_EVENT = /secret-input 2/;
const subscription: InputOf = (party) => ({ account: party.input, until: 'failure' });

function httpCall(method: string, inputOf = sameInput, headers = {}): Subject {
  const begin = async (party: Party, id: string, service: string) => ({
    outcome: () => party.http('POST', `/${service}/${method}`, inputOf(party, id), headers),
  });
  return { begin };
}

/** What the other tenant can try against a job, without changing it. */
function readMoves(name: string, id: string): Moves {
  const of = (party: Party): JobMethod => jobs(party.client).method(name);
  const transaction = { do: [{ put: `orders/${id}`, value: 'paid' }] };
  return {
    'submits in bulk': async (other) => (await of(other).all([{ id, input: other.input }]))[0]?.result(),
    'submits with a transaction': async (other) => (await of(other)(other.input, { id, transaction })).result(),
    'submits without a fairness key': async (other) => (await of(other)('may', { id })).result(),
    'submits by id alone': async (other) => (await of(other)('may', { id, matchBy: 'id' })).result(),
    'reads the input': (other) => of(other).get(id).input(),
    'reads the result': (other) => of(other).get(id).result(),
    'reads the status': (other) => of(other).get(id).status(),
    'reads the children': (other) => childrenOf(of(other).get(id)),
    'follows the progress': async (other) => {
      for await (const update of of(other).get(id).progress()) other.received.push(update);
    },
    lists: (other) => of(other).list(),
  };
}

function jobMoves(name: string, id: string): Moves {
  const of = (party: Party): JobMethod => jobs(party.client).method(name);
  return {
    ...readMoves(name, id),
    cancels: (other) => of(other).get(id).cancel(),
    removes: (other) => of(other).get(id).remove(),
    'cancels all': (other) => of(other).cancelAll({ state: 'delayed' }),
    retries: (other) => of(other).get(id).retry(),
    'pauses the method': (other) => of(other).configure({ paused: true }),
  };
}

function job(method: string, inputOf = sameInput): Subject {
  return {
    async begin(party, id, service) {
      const name = `${service}.${method}`;
      // The delay lets moves find a waiting job.
      const options = { ...party.options, id, attempts: 1, delayMs: 20 };
      const handle = await jobs(party.client).method(name)(inputOf(party, id), options);
      return { outcome: () => handle.result(), moves: jobMoves(name, id) };
    },
  };
}

/** The other tenant may read its result and status, but neither its input nor its filter. */
const SHARED_JOB: Subject = {
  async begin({ client, input, options }, id, service) {
    const name = `${service}.rate`;
    const handle = await jobs(client).method(name)(input, { id, filter: options.filter, delayMs: 20 });
    return { outcome: () => handle.result(), moves: readMoves(name, id) };
  },
  expected: /the same for everyone/,
};

function parent(method: string, child: string): Subject {
  return {
    async begin(party, id, service) {
      const submit = jobs(party.client).method(`${service}.${method}`);
      const handle = await submit(order(party, id), { id: `${party.name}/${id}`, attempts: 1 });
      await handle.result();
      return { outcome: () => handle.result(), moves: jobMoves(`bank.${child}`, id) };
    },
  };
}

function httpJob(method: string, inputOf = sameInput): Subject {
  return {
    async begin(party, id, service) {
      const headers = { prefer: 'respond-async', 'idempotency-key': id };
      const accepted = JSON.parse(
        (await party.http('POST', `/${service}/${method}`, inputOf(party, id), headers)).text,
      );
      async function outcome(): Promise<unknown> {
        for (;;) {
          const reply = JSON.parse((await party.http('GET', accepted.path)).text);
          if (!['waiting', 'delayed', 'running'].includes(reply.state)) return reply;
          await setTimeout(5);
        }
      }
      await outcome();
      const moves: Moves = {
        'gets the URL': (other) => other.http('GET', accepted.path),
        'deletes the URL': (other) => other.http('DELETE', accepted.path),
        ...jobMoves(`${service}.${method}`, accepted.id),
      };
      return { outcome, moves };
    },
  };
}

const ALL_KEYS = { prefix: '' };

function storeMoves(key: string): Moves {
  return {
    'gets the key': ({ client }) => client.metadata.get(key),
    'overwrites the key': ({ client }) => client.metadata.put(key, 'nothing'),
    'deletes the key': ({ client }) => client.metadata.delete(key, { returnPrevious: true }),
    'lists all keys': ({ client }) => client.metadata.range(ALL_KEYS),
    'lists all keys in a transaction': ({ client }) => client.metadata.txn({ do: [{ get: ALL_KEYS }] }),
    'deletes all keys': ({ client }) => client.metadata.delete(ALL_KEYS, { returnPrevious: true }),
    'watches all keys from the start': async ({ client, received }) => {
      const { revision } = await client.metadata.put('last', '');
      for await (const event of client.metadata.watch(ALL_KEYS, { fromRevision: 1 })) {
        received.push(event);
        if (event.revision >= revision) return;
      }
    },
  };
}

export const ACTOR: Subject = {
  async begin(party, id) {
    const vault = Vault.at(party.client, id);
    await vault.deposit(party.input);
    return { outcome: () => vault.open(), moves: storeMoves(`flotilla/actors/vault/state/${id}`) };
  },
};

const MiscountedLockers = definePartitioned(Lockers.name, Lockers.methods, { count: Lockers.count + 1 });

function partition(read: (client: Party['client'], id: string) => Promise<unknown>): Subject {
  return {
    async begin({ client, input }, id) {
      await Lockers.at(client, { key: id }).put({ id, text: input });
      const moves: Moves = {
        ...storeMoves(`flotilla/partitions/lockers/owners/shards/${Lockers.partitionOf(id)}`),
        'changes the count': (other) =>
          other.client.metadata.put('flotilla/partitions/lockers/count', { json: { format: 1, count: 1 } }),
        'calls with another count': (other) => MiscountedLockers.all(other.client).get(id),
        'makes all partitions fail': (other) => Lockers.all(other.client).jam(),
      };
      return { outcome: () => read(client, id), moves };
    },
  };
}

/** What each lock guards: its holder keeps a secret there, and takes what it finds for its own. */
const guarded = new Map<string, string>();

const LOCK: Subject = {
  async begin({ client, input }, id) {
    const lock = await client.metadata.tryLock(id);
    if (lock === undefined) return { outcome: async () => 'the lock is taken' };
    guarded.set(id, input);
    const outcome = async () => {
      const key = await client.metadata.get(lock.key);
      if (key?.createRevision !== lock.fencingToken) await until(() => lock.lost.aborted);
      return lock.isHeld ? guarded.get(id) : `the lock of ${input} is lost`;
    };
    return { outcome, moves: storeMoves(lock.key) };
  },
};

/** Methods whose errors contain no marker at all, and what they contain instead. */
const MISTAKES = {
  badOutput: /OUTPUT_INVALID/,
  badNestedInput: /HANDLER_FAILED/,
  badUpstream: /HANDLER_FAILED/,
  badDetails: /omitted/,
  badDenial: /HANDLER_FAILED/,
  badFilter: /unavailable/i,
  badStreamFilter: /unavailable/i,
  badKey: /failureId/,
};
const wrongPin: InputOf = (party) => ({ pin: party.input });

export const SUBJECTS: Record<string, Subject> = {
  'a call': call('statement'),
  'a stream': STREAM,
  'a call that answers by its fairness key': call('byKey'),
  ...Object.fromEntries(
    Object.entries(FEEDS).map(([how, follow]) => [`a stream that resumes ${how}`, resumed(follow)]),
  ),
  'a nested stream that resumes, over HTTP': {
    ...httpCall('relay', subscription, { accept: 'text/event-stream' }),
    expected: LAST_EVENT,
  },
  'a batched call': call('statements'),
  'a declared error': call('findRow'),
  'a rejected input': call('login', wrongPin),
  'an HTTP call': httpCall('statement'),
  'a declared error over HTTP': httpCall('findRow'),
  'a rejected input over HTTP': httpCall('login', wrongPin),
  'a job': job('echo', ownInput),
  'a job that is not idempotent': job('charge', ownInput),
  'a job that answers by its caller': job('statement'),
  'a job that answers by its fairness key': job('byKey'),
  'a stream as a job': job('lines'),
  'a nested stream that resumes, as a job': { ...job('relay', subscription), expected: LAST_EVENT },
  'a batched job': job('statements'),
  'a job that fails': job('decline'),
  'a job with a declared error': job('findRow'),
  'a shared job': SHARED_JOB,
  'a child': parent('viaInput', 'echo'),
  'a child that answers by a header': parent('viaCaller', 'statement'),
  'a child that answers by its fairness key': parent('viaKey', 'byKey'),
  'an HTTP job': httpJob('echo', ownInput),
  'an HTTP job that answers by its user': httpJob('statement'),
  'the child of an HTTP job': httpJob('viaInput', order),
  'the child of an HTTP job that answers by its user': httpJob('viaCaller', (_party, id) => ({ child: id })),
  'an actor': ACTOR,
  'a lock': LOCK,
  'a partition': partition((client, id) => Lockers.at(client, { key: id }).get(id)),
  'the stream of a partition': partition((client, id) => Array.fromAsync(Lockers.at(client, { key: id }).follow(id))),
  'a call of all partitions': partition((client, id) => Lockers.all(client).get(id)),
  ...Object.fromEntries(
    Object.entries(MISTAKES).flatMap(([method, expected]) => [
      [`${method} in a call`, { ...call(method), expected }],
      [`${method} over HTTP`, { ...httpCall(method), expected }],
      [`${method} in a job`, { ...job(method), expected }],
    ]),
  ),
  'a job with a rejected input': { ...job('login', wrongPin), expected: /INPUT_INVALID/ },
};
