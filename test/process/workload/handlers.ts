/**
 * The module for `flotilla worker --service`. The test controls it through pipes, which still work when a connection stalls.
 * Each line of stdin is the id of a call to resume. Each line of stdout that begins with `[` lists ids with their `Progress`.
 */
import { createInterface } from 'node:readline';
import { type CallContext, implement } from '../../../src/index.js';
import { CallSide, type Progress } from './call-side.js';
import type { CallPlan } from './plan.js';
import { Identity, Transfers } from './service.js';

export { work } from '../soak/handlers.js';

export const identity = implement(Identity, { callerExpiry: (_input, { peer }) => peer.notAfterMs });

export const transfers = implement(Transfers, {
  unary: (request, context) => replyOnce([request], context),
  clientStream: replyOnce,
  serverStream: (request, context) => replyWithStream([request], context),
  bidiStream: replyWithStream,
});

type Requests = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

async function replyOnce(requests: Requests, context: CallContext): Promise<Uint8Array> {
  const side = begin(context);
  try {
    await side.read(requests);
    return side.nextMessage();
  } finally {
    side.end();
  }
}

/** Reads and writes concurrently, so that neither direction waits for the other. */
async function* replyWithStream(requests: Requests, context: CallContext): AsyncGenerator<Uint8Array> {
  const side = begin(context);
  const reading = side.read(requests);
  // A cancellation ends this generator before it awaits the reader.
  reading.catch(() => undefined);
  try {
    yield* side.produce();
    await reading;
  } finally {
    side.end();
  }
}

function begin({ headers, signal }: CallContext): CallSide {
  const plan = JSON.parse(String(headers.plan)) as CallPlan;
  const resumed = new Promise<void>((resolve) => {
    if (plan.request.pauseAfter === undefined) return;
    resumers.set(plan.id, resolve);
    signal.addEventListener('abort', () => resolve());
  });
  const side = new CallSide(plan, 'handler', { resumed, onProgress: (progress) => unreported.set(plan.id, progress) });
  unreported.set(plan.id, side.progress);
  return side;
}

function report(): void {
  if (unreported.size > 0) console.log(JSON.stringify([...unreported]));
  unreported.clear();
}

const resumers = new Map<string, () => void>();
const unreported = new Map<string, Progress>();

createInterface(process.stdin).on('line', (id) => resumers.get(id)?.());
setInterval(report, 50).unref();
process.on('exit', report);
