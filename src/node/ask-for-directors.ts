import { type NodeId, type Random, type SocketAddress, sample } from '../base/index.js';
import { type CallOptions, type ChannelPool, type MethodRef, methodRef } from '../rpc/index.js';
import { NodeService } from './service.js';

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
