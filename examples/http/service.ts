// ANCHOR: service
import { defineService, serverStream, unary } from 'flotilla-rpc/browser';

export const Clock = defineService('clock', {
  now: unary<void, { user: string | undefined; time: Date }>({ idempotent: true }),
  ticks: serverStream<{ count: number }, Date>({ idempotent: true }),
});
// ANCHOR_END: service
