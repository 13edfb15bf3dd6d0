/** A service that keeps its tenants apart as a user would, and makes the usual mistakes. */
import * as v from 'valibot';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { userOf } from '../../../src/http/index.js';
import {
  batched,
  type CallContext,
  declaredError,
  defineService,
  implement,
  RpcError,
  serverStream,
  unary,
  withErrors,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';
import { Feed, type Subscription } from './feed.js';
import { marker } from './markers.js';

const idempotent = true;
const Pin = v.object({ pin: v.number() });

/** The input of a parent: the id of its child, and a text to pass on. */
interface Order {
  readonly child: string;
  readonly text?: string;
}

const METHODS = {
  echo: unary<string, string>({ idempotent }),
  rate: unary<string, string>({ idempotent, shared: true }),
  charge: unary<string, string>(),
  statement: unary<string, string>({ idempotent }),
  byKey: unary<string, string | undefined>({ idempotent }),
  relay: serverStream<Subscription, string>(),
  lines: serverStream<string, string>({ idempotent }),
  statements: batched<string, string>({ sizeMax: 8, idempotent }),
  decline: unary<string, never>(),
  viaInput: unary<Order, string>({ idempotent }),
  viaCaller: unary<Order, string>({ idempotent }),
  viaKey: unary<Order, string | undefined>({ idempotent }),
  login: unary({ input: Pin }),
  findRow: withErrors(unary<string, never>(), { NOT_FOUND: v.object({ name: v.string() }) }),
  badDetails: withErrors(unary<string, never>(), { NOT_FOUND: v.object({ name: v.string() }) }),
  deny: unary<string, never>(),
  badDenial: unary<string, unknown>(),
  badFilter: unary<string, unknown>(),
  badStreamFilter: unary<string, unknown>(),
  badKey: unary<string, unknown>(),
  badOutput: unary({ input: v.string(), output: Pin }),
  badNestedInput: unary<string, unknown>(),
  badUpstream: unary<string, never>(),
};

export const Bank = defineService('bank', METHODS);
/** The same methods in a thread pool. */
export const Branch = defineService('branch', METHODS);

/** The user behind the gateway, the tenant that a parent has named, or the client itself. */
function tenantOf(context: CallContext): string {
  return userOf(context) ?? context.headers.tenant ?? context.peer.id;
}

const accountOf = (context: CallContext) => marker(tenantOf(context), 'account');
const columnOf = (context: CallContext) => marker(tenantOf(context), 'column');

/** It matches no worker, and the error then lists the tags of one that it nearly matches. */
const planOf = (context: CallContext) => ({
  filter: `${tenantOf(context)}-plan=${marker(tenantOf(context), 'filter')}`,
});

function implementBank(service: typeof Bank) {
  return implement(service, {
    echo: (text) => text,
    rate: () => 'the same for everyone',
    charge: (text) => text,
    statement: (_month, context) => accountOf(context),
    byKey: (_month, { fairnessKey }) => fairnessKey,
    async *relay(subscription, { client }) {
      for await (const { text } of client.service(Feed).follow(subscription)) yield text;
    },
    async *lines(_month, context) {
      yield accountOf(context);
    },
    statements: (_months, { calls }) => calls.map(accountOf),
    decline(_month, context) {
      throw new RpcError('FAILED_PRECONDITION', 'the account is closed', { details: { account: accountOf(context) } });
    },
    async viaInput({ child, text = '' }, parent): Promise<string> {
      return await (await jobs(parent.client).service(Bank).echo(text, { id: child, parent })).result();
    },
    async viaCaller({ child }, parent): Promise<string> {
      // The user of a gateway reaches the child automatically.
      const headers = userOf(parent) === undefined ? { tenant: parent.peer.id } : {};
      return await (await jobs(parent.client).service(Bank).statement('may', { id: child, parent, headers })).result();
    },
    async viaKey({ child }, parent): Promise<string | undefined> {
      const options = { id: child, parent, fairnessKey: marker(tenantOf(parent), 'key') };
      return await (await jobs(parent.client).service(Bank).byKey('may', options)).result();
    },
    login: () => true,
    findRow(_name, context) {
      const row = { name: accountOf(context), passwordHash: columnOf(context) };
      throw declaredError(METHODS.findRow, 'NOT_FOUND', 'the user is deleted', { details: row });
    },
    badDetails(_name, context) {
      const row = { name: null, passwordHash: columnOf(context) };
      throw new RpcError('NOT_FOUND', 'the user is deleted', { details: row });
    },
    deny(tenant) {
      const details = { column: marker(tenant, 'column') };
      throw new RpcError('PERMISSION_DENIED', marker(tenant, 'denial'), { details });
    },
    badDenial: (_input, context): Promise<unknown> => context.client.service(Bank).deny(tenantOf(context)),
    badFilter: (_input, context): Promise<unknown> => context.client.service(Bank).echo('', planOf(context)),
    badStreamFilter: (_input, context): Promise<unknown> =>
      Array.fromAsync(context.client.service(Bank).lines('', planOf(context))),
    badKey: (_input, context) => context.client.metadata.put(marker(tenantOf(context), 'filter').repeat(10_000), ''),
    badOutput: (_input, context) => ({ pin: columnOf(context) }) as never,
    badNestedInput: (_input, context): Promise<unknown> =>
      context.client.service(Bank).login({ pin: columnOf(context) } as never),
    badUpstream(_input, context) {
      const headers = { authorization: `Bearer ${columnOf(context)}` };
      const cause = Object.assign(new Error('status 502'), { config: { headers } });
      throw Object.assign(new Error('no rates', { cause }), { headers });
    },
  });
}

export const bank = implementBank(Bank);
export const branch = implementBank(Branch as unknown as typeof Bank);

/** One actor holds a box for each tenant, and shows a caller only its own. */
export const Vault = defineActor('vault', { deposit: unary<string, void>(), open: unary<void, string | undefined>() });

export const vaults = implementActor(Vault, {
  state: (): Record<string, string> => ({}),
  handlers: {
    deposit: (vault, text, context) => vault.save({ ...vault.state, [tenantOf(context)]: text }),
    open: (vault, _input, context) => vault.state[tenantOf(context)],
  },
});

/** Each partition holds the lockers of all tenants, and shows a caller only its own. */
export const Lockers = definePartitioned(
  'lockers',
  {
    put: unary<{ id: string; text: string }, void>(),
    get: unary<string, string | undefined>({ idempotent }),
    follow: serverStream<string, string | undefined>(),
    jam: unary<void, never>(),
  },
  { count: 3 },
);

export const lockers = implementPartitioned(Lockers, {
  // The lockers are in memory, so they end with a claim.
  leaseMs: '10m',
  open: () => new Map<string, string>(),
  handlers: {
    put: (texts, { id, text }, context) => void texts.set(`${tenantOf(context)}/${id}`, text),
    get: (texts, id, context) => texts.get(`${tenantOf(context)}/${id}`),
    async *follow(texts, id, context) {
      yield texts.get(`${tenantOf(context)}/${id}`);
    },
    jam(texts) {
      throw Object.assign(new Error('the lock is jammed'), { texts: [...texts.values()] });
    },
  },
});
