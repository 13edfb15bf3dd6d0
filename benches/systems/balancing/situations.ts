/** The situations in which the `balancing` suite compares the strategies. */

/** Four workers and the callers that use them. Each caller makes its next call when the previous one has ended. */
export interface Situation {
  readonly clients: number;
  readonly callersPerClient: number;
  /** The mean pause between the calls of a caller. */
  readonly thinkMs: number;
  /** `query` is unary, `render` is unary with one slot per core, and `transcode` is a stream that reports its progress. */
  readonly method: 'query' | 'render' | 'transcode';
  /** The mean work of a call. Durations have an exponential distribution. */
  readonly workMs: number;
  /** The share of the calls that take 100 times as long. */
  readonly expensiveShare: number;
  /** The share of the calls that fail immediately at any worker. */
  readonly errorShare: number;
  /** How the fourth worker differs from the others. A `new` one joins when the measurement begins. */
  readonly fourth: 'equal' | 'slow' | 'broken' | 'new';
  /** The idle subscriptions of each client, which it has opened before the fourth worker joined. */
  readonly feedsPerClient: number;
}

/** One client that has as many callers as the workers have cores. */
const USUAL: Situation = {
  clients: 1,
  callersPerClient: 16,
  thinkMs: 0,
  method: 'query',
  workMs: 50,
  expensiveShare: 0,
  errorShare: 0,
  fourth: 'equal',
  feedsPerClient: 0,
};
const WITH_FEEDS: Situation = { ...USUAL, clients: 2, callersPerClient: 8, feedsPerClient: 75 };
const MANY_CLIENTS: Situation = { ...USUAL, clients: 100, callersPerClient: 1, thinkMs: 300 };

export const SITUATIONS: Readonly<Record<string, Situation>> = {
  equal: USUAL,
  slow: { ...USUAL, fourth: 'slow' },
  broken: { ...USUAL, fourth: 'broken' },
  'mixed-costs': { ...USUAL, workMs: 10, expensiveShare: 0.05 },
  'idle-feeds': WITH_FEEDS,
  'working-streams': { ...WITH_FEEDS, method: 'transcode', workMs: 500 },
  'new-worker': { ...USUAL, fourth: 'new' },
  'many-clients': MANY_CLIENTS,
  'many-clients-broken': { ...MANY_CLIENTS, fourth: 'broken' },
  'queued-broken': { ...USUAL, method: 'render', callersPerClient: 32, fourth: 'broken' },
  'common-errors': { ...USUAL, errorShare: 0.3 },
  'queued-common-errors': { ...USUAL, method: 'render', callersPerClient: 32, errorShare: 0.3 },
};
