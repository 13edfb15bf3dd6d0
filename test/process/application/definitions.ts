/** The services of the test application, shared by its workers and clients. */
import { batched, defineService, serverStream, unary } from 'flotilla-rpc';
import { defineActor } from 'flotilla-rpc/actors';

/** The messages of a finite stream. */
export const STREAM_LENGTH = 10;

const resume = (_input: { after: number }, last: number) => ({ after: last });

export const Work = defineService('work', {
  idempotent: unary<string, string>({ idempotent: true }),
  once: unary<string, string>(),
  queued: unary<string, string>({ idempotent: true, concurrency: 1 }),
  queuedOnce: unary<string, string>({ concurrency: 1 }),
  finite: serverStream<void, number>(),
  /** The numbers after `after`, without end. */
  ticks: serverStream<{ after: number }, number>({ idempotent: true, resume }),
});

export const Model = defineService('model', { embed: batched<number, Float32Array>({ idempotent: true, sizeMax: 4 }) });

const LEDGER = {
  /** Returns the position of the entry, from 1. */
  append: unary<string, number>(),
  /** Changes the state in place, and throws. */
  spoil: unary<void, void>({ idempotent: true }),
  entries: unary<void, string[]>({ idempotent: true }),
  finite: serverStream<void, number>(),
  /** The positions after `after`, as they are filled. */
  follow: serverStream<{ after: number }, number>({ idempotent: true, resume }),
};

export const Ledger = defineActor('ledger', LEDGER);
/** Version 2 of the code adds a method. */
export const Ledger2 = defineActor('ledger', { ...LEDGER, size: unary<void, number>() });
