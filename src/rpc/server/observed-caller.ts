/** A job's result is stored, and others may ask for it. So the context of a job reports what its handler learns about the caller. */
import type { CallContext } from '../service.js';

export type CallerFacts = Pick<CallContext, 'peer' | 'headers'>;

/** Receives the name of a header, also of an absent one, or {@link IDENTITY} or {@link ALL_HEADERS}. */
export type OnRead = (name: string) => void;

/** A field of the peer. */
export const IDENTITY = ':identity';
/** The list of the headers. */
export const ALL_HEADERS = ':headers';

/** Returns views of a peer and its headers that report the first read of each name. Both objects must belong to this call alone. */
export function observedCaller({ peer, headers }: CallerFacts, onRead: OnRead): CallerFacts {
  let reported: Set<string> | undefined;
  const report = (name: string | symbol): void => {
    if (typeof name !== 'string' || !mayNameCaller(name) || reported?.has(name)) return;
    reported = (reported ?? new Set<string>()).add(name);
    onRead(name);
  };
  const reporting =
    <Result>(read: (target: object, name: string | symbol) => Result) =>
    (target: object, name: string | symbol): Result => {
      report(name);
      return read(target, name);
    };
  const views: CallerFacts = {
    peer: new Proxy(peer, {
      get(target, name) {
        if (name === UNOBSERVED) return target;
        // Permissions are recorded by name, so that other clients that have them can share the job.
        if (name === 'may' || name === 'demand') return target[name].bind(target);
        if (Object.hasOwn(target, name)) report(IDENTITY);
        return Reflect.get(target, name);
      },
    }),
    headers: new Proxy(headers, {
      get: reporting((target, name) => (name === UNOBSERVED ? target : Reflect.get(target, name))),
      has: reporting(Reflect.has),
      getOwnPropertyDescriptor: reporting(Reflect.getOwnPropertyDescriptor),
      ownKeys(target) {
        report(ALL_HEADERS);
        return Reflect.ownKeys(target);
      },
    }),
  };
  // `util.inspect` bypasses the traps of a proxy.
  Object.defineProperty(peer, INSPECT, { value: () => ({ ...views.peer }) });
  Object.defineProperty(headers, INSPECT, { value: () => ({ ...views.headers }) });
  return views;
}

/** The peer or the headers of a context, for Flotilla's own reads, which do not influence the result. */
export function unobserved<Part extends CallerFacts[keyof CallerFacts]>(part: Part): Part {
  return (part as { readonly [UNOBSERVED]?: Part })[UNOBSERVED] ?? part;
}

/** False for the headers that differ between two submits of the same caller: those that route a call, and those of tracing systems. */
export function mayNameCaller(header: string): boolean {
  return !OWN.test(header) && !TRACING.test(header);
}

const OWN = /^flotilla-(job|chain|fairness-key|slot|queue-budget|resume)$/;
const TRACING =
  /^(traceparent|tracestate|b3|x-b3-.*|x-datadog-.*|sentry-trace|x-cloud-trace-context|(.*-)?(trace|span|request|correlation)-?id)$/i;

const INSPECT = Symbol.for('nodejs.util.inspect.custom');
/** A registered symbol, because a server and its interceptors may come from different copies of the package. */
const UNOBSERVED = Symbol.for('flotilla-rpc.unobserved');
