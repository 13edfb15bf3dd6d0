// biome-ignore-all lint/suspicious/useErrorMessage: errors without a message are the subject

/** What Node.js throws if both addresses of a host refuse a connection. */
export function refusedConnection(): Error {
  const errors = ['::1', '127.0.0.1'].map((host) => new Error(`connect ECONNREFUSED ${host}:5432`));
  return Object.assign(new AggregateError(errors), { code: 'ECONNREFUSED' });
}

export const REFUSED = 'connect ECONNREFUSED ::1:5432; connect ECONNREFUSED 127.0.0.1:5432';

export function failedFetch(): Error {
  return new TypeError('fetch failed', { cause: refusedConnection() });
}

/** Values whose message does not mention their cause, `ECONNREFUSED`. */
export const THROWN = {
  aggregate: refusedConnection,
  fetch: failedFetch,
  longChain: () => [...'123456'].reduce((cause, step) => new Error(`step ${step}`, { cause }), failedFetch()),
  onlyCode: () => Object.assign(new Error(), { code: 'ECONNREFUSED' }),
  objectAsCause: () => new Error('no database', { cause: { code: 'ECONNREFUSED' } }),
  object: () => ({ code: 'ECONNREFUSED' }),
  withoutPrototype: (): unknown => Object.assign(Object.create(null), { code: 'ECONNREFUSED' }),
  frozen: () => Object.freeze(refusedConnection()),
  suppressed: () => Object.assign(new Error('not disposed'), { name: 'SuppressedError', suppressed: failedFetch() }),
  cyclicObject() {
    const object = { code: 'ECONNREFUSED' };
    return Object.assign(object, { self: object });
  },
  cycle() {
    const error = new AggregateError([]);
    error.errors.push(error, refusedConnection());
    return Object.assign(error, { cause: error });
  },
  throwingGetters() {
    const error = refusedConnection();
    const get = (): never => {
      throw new Error('a getter has thrown');
    };
    for (const name of ['stack', 'message', 'cause']) Object.defineProperty(error, name, { get, enumerable: true });
    return error;
  },
} satisfies Record<string, () => unknown>;
