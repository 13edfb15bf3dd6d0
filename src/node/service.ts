import { type NodeId, type Random, type SocketAddress, sample } from '../base/index.js';
import {
  type CallOptions,
  type ChannelPool,
  defineService,
  type Implementation,
  implement,
  type MethodRef,
  methodRef,
  unary,
} from '../rpc/index.js';
import type { NodeActivity } from './activity.js';
import type { NodeStats } from './stats.js';

/** The service that all directors and workers offer to every node. */
export const NodeService = defineService('flotilla.node', {
  /** Answers at once, which shows that the event loop of the node is running. A worker tells which process it is. */
  ping: unary<Record<string, never>, { readonly instance?: string }>({ idempotent: true }),
  stats: unary<Record<string, never>, NodeStats>({ idempotent: true }),
  /** What the node has done in the last hour. Nodes before 0.2.0 do not know this. */
  activity: unary<Record<string, never>, NodeActivity>({ idempotent: true }),
  /** The addresses at which directors may be, as `host:port`. Nodes before 0.2.0 do not know this. */
  directors: unary<Record<string, never>, { readonly directors: readonly string[] }>({ idempotent: true }),
});

export interface NodeServiceDependencies {
  readonly reporter: { report(): NodeStats; activity(): NodeActivity };
  /** Returns where directors may be, as far as this node knows. */
  readonly directors: () => readonly string[];
  /** The instance of a worker's registration. */
  readonly instance?: string | undefined;
}

export function implementNodeService({ reporter, directors, instance }: NodeServiceDependencies): Implementation {
  const pong = instance === undefined ? {} : { instance };
  return implement(NodeService, {
    ping: () => pong,
    stats: () => reporter.report(),
    activity: () => reporter.activity(),
    directors: () => ({ directors: directors() }),
  });
}

/** Makes one call to a node. */
export type AskNode = (method: MethodRef, options: CallOptions) => Promise<unknown>;

/**
 * Asks two of these nodes, chosen at random, where directors are. Nodes that do not answer soon are left out. The answers may be
 * out of date or wrong: only a director's certificate shows that it is one.
 */
export async function askForDirectors(nodes: readonly AskNode[], random: Random): Promise<readonly string[]> {
  const options = { priority: 'control', timeoutMs: ANSWER_MS } as const;
  const answers = sample(nodes, ASKED_MAX, random).map((ask) => ask(DIRECTORS, options).then(directorsIn, () => []));
  return [...new Set((await Promise.all(answers)).flat())];
}

/** Returns a function that calls a worker through one of these channels. */
export function workerToAsk(
  channels: ChannelPool,
  { id, address }: { readonly id: NodeId; readonly address: SocketAddress },
): AskNode {
  return (method, options) => channels.ask({ address, role: 'worker', id }, method, {}, options);
}

/** Returns a function that calls the director at an address through one of these channels. */
export function directorToAsk(channels: ChannelPool, address: SocketAddress): AskNode {
  return (method, options) => channels.ask({ address, role: 'director', id: undefined }, method, {}, options);
}

function directorsIn(answer: unknown): readonly string[] {
  const { directors } = (answer ?? {}) as { readonly directors?: unknown };
  if (!Array.isArray(directors)) return [];
  return directors.slice(0, DIRECTORS_MAX).filter((each) => typeof each === 'string');
}

const DIRECTORS = methodRef(NodeService, 'directors');
/** With two, one that has failed or knows nothing costs no second attempt. More would cost a large cluster many calls. */
const ASKED_MAX = 2;
/** More than a cluster has. All of them are tried, so a hostile worker must not name thousands. */
const DIRECTORS_MAX = 16;
/** The search for a director ends this much later when nobody answers. */
const ANSWER_MS = 500;
