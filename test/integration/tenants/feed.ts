/** A feed with the events of all tenants, which only its input filters. */
import { once } from 'node:events';
import { defineService, implement, RpcError, serverStream } from '../../../src/index.js';
import { marker, TENANTS } from './markers.js';

export interface Subscription {
  /** Without it, the feed has the events of all accounts. */
  readonly account?: string;
  readonly from?: number;
  /** What interrupts the feed after its first event. */
  readonly until?: 'failure' | 'drain';
}

export const Feed = defineService('feed', {
  follow: serverStream<Subscription, { at: number; text: string }>({
    idempotent: true,
    resume: (subscription, last) => ({ ...subscription, from: last.at + 1 }),
  }),
});

const EVENTS = [0, 1, 2].flatMap((round) => TENANTS.map((name) => `${marker(name, 'input')} ${round}`));

export function eventsOf(account: string): string[] {
  return EVENTS.filter((text) => text.startsWith(account));
}

export const feed = implement(Feed, {
  async *follow({ account = '', from = 0, until }, { signal }) {
    for (const [at, text] of EVENTS.entries()) {
      if (at < from || !text.startsWith(account)) continue;
      yield { at, text };
      if (from > 0) continue;
      if (until === 'drain' && !signal.aborted) await once(signal, 'abort');
      throw new RpcError('UNAVAILABLE', 'the database is restarting', { retryable: true });
    }
  },
});
