import { batched, type CallContext, defineService, implement, serverStream, unary } from '../../../src/index.js';

export const COPIES = {
  none: (context) => context,
  spread: (context) => ({ ...context, headers: tagged(context) }),
  assign: (context) => Object.assign({}, context, { headers: tagged(context) }),
  create: (context) => Object.create(context, { headers: { value: tagged(context) } }),
  rest: ({ headers, ...others }) => ({ ...others, headers: tagged({ headers }) }),
  frozen: (context) => Object.freeze({ ...context, headers: tagged(context) }),
} satisfies Record<string, (context: CallContext) => CallContext>;

export type Copy = keyof typeof COPIES;

/** Counts the copies that lie between a call and a context. */
function tagged({ headers }: Pick<CallContext, 'headers'>): CallContext['headers'] {
  return { ...headers, copies: String(Number(headers.copies ?? 0) + 1) };
}

export const Echo = defineService('echo', { copies: unary<void, number>() });
export const echo = implement(Echo, { copies: (_, { headers }) => Number(headers.copies ?? 0) });

export const Probe = defineService('probe', {
  unary: unary<Copy, Report>(),
  stream: serverStream<Copy, Report>(),
  batch: batched<Copy, Report>({ sizeMax: 1 }),
});

export const probe = implement(Probe, {
  unary: report,
  async *stream(copy, context) {
    yield await report(copy, context);
  },
  batch: (copies, context) => copies.map((copy, at) => report(copy, { ...context }.calls[at]!)),
});

export interface Report {
  readonly missing: readonly string[];
  readonly isSameCall: boolean;
  /** The copies that a nested call sees through the handler's client, and with the handler's copy as its option. */
  readonly nested: readonly number[];
  readonly cancelled: string;
}

export async function report(name: Copy, context: CallContext): Promise<Report> {
  const copy: CallContext = COPIES[name](context);
  const { setHeader, remainingMs, values, signal } = copy;
  setHeader('answer', name);
  values.set('copy', name);
  const { copies } = copy.client.service(Echo);
  const aborted = { ...context, signal: AbortSignal.abort() };
  return {
    missing: MEMBERS.filter((member) => Reflect.get(copy, member) === undefined),
    isSameCall: signal === context.signal && context.values.get('copy') === name && remainingMs()! > 0,
    nested: [await context.client.service(Echo).copies(), await copies(undefined, { context: copy })],
    cancelled: await copies(undefined, { context: aborted }).catch(({ reason }) => reason),
  };
}

const MEMBERS = [
  ...['method', 'peer', 'remote', 'protocol', 'headers', 'fairnessKey', 'setHeader', 'remainingMs', 'deadline'],
  ...['signal', 'drainSignal', 'values', 'unsentBytes', 'earlyData', 'heartbeat', 'client', 'user'],
];
