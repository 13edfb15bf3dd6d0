/**
 * The module for `flotilla worker --service`. The test controls it through pipes, which still work when a connection stalls.
 * Each line of stdin is the id of a call to resume. Each line of stdout that begins with `[` lists ids with their `Progress`.
 */
import { createInterface } from 'node:readline';
import { type CallContext, type Handlers, implement } from '../../../src/index.js';
import { CallSide, type Progress } from './call-side.js';
import type { CallPlan } from './plan.js';
import { Identity, LimitedTransfers, Transfers } from './service.js';
import type { Source } from './sources.js';

export { work } from '../soak/handlers.js';

export const identity = implement(Identity, { callerExpiry: (_input, { peer }) => peer.notAfterMs });

const handlers: Handlers<typeof Transfers.methods> = {
  unary: (request, context) => replyOnce([request], context),
  clientStream: replyOnce,
  serverStream: (request, context) => replyWithStream([request], context),
  bidiStream: replyWithStream,
};

export const transfers = implement(Transfers, handlers);
export const limitedTransfers = implement(LimitedTransfers, handlers);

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

function replyWithStream(requests: Requests, context: CallContext): AsyncIterable<Uint8Array> {
  if (planOf(context).reply.source === undefined) return generateReplies(requests, context);
  return replyWithSource(context) as AsyncIterable<Uint8Array>;
}

/** Returns the source itself, or a promise of it. The call ends with the source, so the requests are not read. */
function replyWithSource(context: CallContext): object {
  const side = begin(context);
  const open = (source: Source): object => {
    queueMicrotask(() => {
      source.afterCall?.();
      void side.checkObserver().then(() => side.end());
    });
    return source.open();
  };
  // The worker runs in the cluster's temporary directory.
  const prepared = side.prepareSource(process.cwd());
  return prepared instanceof Promise ? prepared.then(open) : open(prepared);
}

/** Reads and writes concurrently, so that neither direction waits for the other. */
async function* generateReplies(requests: Requests, context: CallContext): AsyncGenerator<Uint8Array> {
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

function planOf({ headers }: CallContext): CallPlan {
  return JSON.parse(String(headers.plan)) as CallPlan;
}

function begin(context: CallContext): CallSide {
  const plan = planOf(context);
  const resumed = new Promise<void>((resolve) => {
    if (plan.request.pauseAfter === undefined) return;
    resumers.set(plan.id, resolve);
    context.signal.addEventListener('abort', () => resolve());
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
