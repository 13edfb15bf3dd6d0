import { inspect } from 'node:util';
import { userOf } from '../../../src/http/index.js';
import { type CallContext, defineService, implement, unary } from '../../../src/index.js';
import { jobOf } from '../../../src/jobs/index.js';

export const Mirror = defineService('mirror', { look: unary<string, unknown>(), echo: unary<void, unknown>() });

/** The ways in which a handler learns who has asked. */
export const READS: Record<string, (context: CallContext) => unknown> = {
  'the id': ({ peer }) => peer.id,
  'the organizations': ({ peer }) => peer.organizations,
  'a copy of the peer': ({ peer }) => ({ ...peer }).fingerprint,
  'the user': (context) => userOf(context),
  'a copied context': (context) => userOf({ ...context }),
  'the fairness key': ({ fairnessKey }) => fairnessKey,
  'the fairness key of a copy': (context) => ({ ...context }).fairnessKey,
  'the inspected peer': ({ peer }) => inspect(peer),
  'the inspected headers': ({ headers }) => inspect(headers),
  'them as JSON': ({ peer, headers }) => JSON.stringify({ peer, headers }),
  'all headers': ({ headers }) => headers,
  'a nested call': ({ client }) => client.service(Mirror).echo(),
  'a nested call with its headers': ({ client, headers }) => client.service(Mirror).echo(undefined, { headers }),
};

/** What a handler can use without learning it. */
export const OTHER_USES: Record<string, (context: CallContext) => unknown> = {
  nothing: () => 'rates',
  'its job': (context) => jobOf(context)?.id,
  'a permission': ({ peer }) => peer.may('call:mirror.look'),
  'a request id': ({ headers }) => headers['x-request-id'],
  'the key-value store': async ({ client }) => (await client.metadata.get('rates')) === undefined,
};

export const mirror = implement(Mirror, {
  look: (use, context) => ({ ...READS, ...OTHER_USES })[use]?.(context),
  echo: (_input, context) => userOf(context),
});
