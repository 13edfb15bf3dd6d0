import { backoffMs, type Clock, formatAddress, type Random, sample } from '../base/index.js';
import { NodeService } from '../node/index.js';
import { type ChannelPool, type ChannelTarget, methodRef } from '../rpc/index.js';

export interface InformantsDependencies {
  readonly channels: ChannelPool;
  /** Present if the node takes part in gossip. */
  readonly gossipedDirectors?: unknown;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Asks other nodes where the directors are, in case all of them have moved. More often they are only slow or restarting,
 * and all nodes ask together. So the queries back off, and go to the same nodes while those answer.
 */
export class Informants {
  private readonly deps: InformantsDependencies;
  /** The nodes that have answered their latest query, by address, with the directors that they have named. */
  private readonly answers = new Map<string, readonly string[]>();
  private queries = 0;
  private nextQueryMs = Number.NEGATIVE_INFINITY;

  constructor(deps: InformantsDependencies) {
    this.deps = deps;
  }

  /** Returns the addresses that some of `nodes` report. During the backoff, they are those of the previous query. */
  async ask(nodes: readonly ChannelTarget[]): Promise<readonly string[]> {
    const { clock, random } = this.deps;
    if (clock.nowMs() >= this.nextQueryMs) {
      const chosen = this.choose(nodes);
      this.nextQueryMs = clock.nowMs() + backoffMs(BACKOFF, this.queries, random.float());
      this.queries += 1;
      this.answers.clear();
      await Promise.all(chosen.map((node) => this.query(node)));
    }
    return [...this.answers.values()].flat();
  }

  /** Ends the backoff, because a director has answered. */
  reset(): void {
    this.queries = 0;
    this.nextQueryMs = Number.NEGATIVE_INFINITY;
  }

  private choose(nodes: readonly ChannelTarget[]): ChannelTarget[] {
    const { channels, random, gossipedDirectors } = this.deps;
    // Gossip soon tells its members what the others know, so a few of them are enough, whatever the size of the cluster.
    if (gossipedDirectors !== undefined && random.float() * nodes.length >= ASKING_MEMBERS) return [];
    const hasAnswered = ({ address }: ChannelTarget): boolean => this.answers.has(formatAddress(address));
    const kept = this.queries % QUERIES_PER_CHOICE === 0 ? [] : nodes.filter(hasAnswered).slice(0, ASKED_MAX);
    const others = nodes.filter((node) => !kept.includes(node));
    return [...kept, ...sample(others, ASKED_MAX - kept.length, random)].filter((node) => channels.isAffordable(node));
  }

  private async query(node: ChannelTarget): Promise<void> {
    const answer = await this.deps.channels.ask(node, DIRECTORS, {}, CALL).catch(() => undefined);
    if (answer !== undefined) this.answers.set(formatAddress(node.address), directorsIn(answer));
  }
}

/** The addresses in the field `directors` of a reply. */
export function directorsIn(answer: unknown): readonly string[] {
  const { directors } = (answer ?? {}) as { readonly directors?: unknown };
  return Array.isArray(directors) ? directors.slice(0, REPORTED_MAX).filter((each) => typeof each === 'string') : [];
}

const DIRECTORS = methodRef(NodeService, 'directors');
/** A search ends this much later when none of the nodes answers. */
const CALL = { priority: 'control', timeoutMs: 500 } as const;
const BACKOFF = { baseMs: 500, maxMs: 4_000 };
/** After this many queries, other nodes are chosen, because these may be cut off too. */
const QUERIES_PER_CHOICE = 6;
/** With two, one that has failed or knows nothing costs no second attempt. More would cost a large cluster many calls. */
const ASKED_MAX = 2;
const ASKING_MEMBERS = 4;
/** All addresses are tried, so a hostile worker must not be able to supply thousands. */
const REPORTED_MAX = 16;
