import { defineService, serverStream, unary } from 'flotilla-rpc';

export interface Tick {
  readonly number: number;
  /** The worker that sent the tick. */
  readonly worker: string;
  /** A request with this token continues after this tick, at any worker. */
  readonly resumeToken: string;
}

export const Ticks = defineService('ticks', {
  /** Sends ticks indefinitely, starting with the first one or with the one after `resumeToken`. */
  follow: serverStream<{ resumeToken?: string | undefined }, Tick>({ idempotent: true }),
  /** Returns the id of the worker. */
  ask: unary<Record<string, never>, string>({ idempotent: true }),
});
