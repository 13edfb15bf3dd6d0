import { PUBLIC_API } from './flotilla.js';

/** Text that would be markup in a page, and that reverses the text after it. */
export const HOSTILE = '</script><img src=x onerror="document.title=1"><!--\u202e';

/** A module for `--service`, with a method of each kind. */
export const LOAD_SERVICE = `
import { setTimeout as sleep } from 'node:timers/promises';
import { bidiStream, clientStream, defineService, implement, RpcError, serverStream, unary } from '${PUBLIC_API}';
const seen = [];
export const app = implement(
  defineService('app', {
    note: unary(), seen: unary(), ping: unary({ idempotent: true }), nap: unary({ idempotent: true }), fail: unary(),
    three: serverStream(), feed: serverStream(), quiet: serverStream(), wedge: serverStream(),
    upload: clientStream(), mirror: bidiStream(),
  }),
  {
    note: (input) => void seen.push(input),
    seen: () => seen.splice(0),
    ping() {},
    nap: (ms) => sleep(ms),
    fail() { throw new RpcError('FAILED_PRECONDITION', ${JSON.stringify(HOSTILE)}); },
    async *three() { yield 'ab'; await sleep(20); yield 'cd'; await sleep(20); yield 'é'; },
    async *feed() { for (;;) { yield new Uint8Array(10); await sleep(10); } },
    async *quiet(_, { signal }) { await sleep(1e6, undefined, { signal }); },
    async *wedge(hangs, { signal }) { yield 1; if (hangs) await sleep(1e6, undefined, { signal }); },
    async upload(messages) { const all = []; for await (const message of messages) all.push(message); seen.push(all); },
    async *mirror(messages) { yield* messages; },
  },
);`;
