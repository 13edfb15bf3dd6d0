import { createHash } from 'node:crypto';
import type { Introduction, IntroductionReply } from '../../admin/index.js';
import {
  Backoff,
  type Clock,
  FlotillaError,
  formatAddress,
  type Logger,
  type NodeId,
  type Random,
  RpcError,
  type SocketAddress,
} from '../../base/index.js';

/** The data ids of a cluster's initial directors (its founders), by node. */
export type Founders = Readonly<Record<string, string>>;

export interface ClusterBootstrapDependencies {
  readonly self: { readonly node: NodeId; readonly dataId: string };
  /** The checksum of the backup from which the cluster is bootstrapped, or an empty string. */
  readonly initial: string;
  /** All directors of the new cluster, including this one. */
  readonly peers: ReadonlyMap<NodeId, SocketAddress>;
  readonly ask: (node: NodeId, address: SocketAddress, introduction: Introduction) => Promise<IntroductionReply>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Maximum time to wait for the other directors. 0 means no limit. */
  readonly timeoutMs: number;
  /** Aborting this signal ends the wait. */
  readonly signal: AbortSignal;
}

/**
 * Bootstraps a cluster once each director in `--peers` has exchanged introductions with all others. Each then knows
 * which data directories take part, and that none of them belonged to the cluster before. A director that lost its disk
 * and restarts with its old command line is therefore detected, and cannot vote twice under its old id.
 *
 * The first director that has reached all others may proceed. The others then learn from it that they belong to the
 * cluster, with their data ids.
 */
export class ClusterBootstrap {
  private readonly deps: ClusterBootstrapDependencies;
  private readonly introduction: Introduction;
  private readonly introduced = new Map<string, string>();
  private readonly problems = new Map<NodeId, string>();

  constructor(deps: ClusterBootstrapDependencies) {
    this.deps = deps;
    const { node, dataId } = deps.self;
    this.introduction = { node, dataId, peers: [...deps.peers.keys()].sort(), initial: deps.initial };
    this.introduced.set(node, dataId);
  }

  /** Returns the answer to a peer that introduces itself in the meantime. */
  answer(): IntroductionReply {
    return { state: 'founding', ...this.introduction };
  }

  /** @throws FlotillaError `PEERS_UNREACHABLE`, `PEERS_DISAGREE`, `MEMBER_DATA_LOST`, `CLOSED` */
  async run(): Promise<Founders> {
    const { clock, timeoutMs, signal, logger, peers } = this.deps;
    const deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.nowMs() + timeoutMs;
    const backoff = new Backoff(this.deps, BACKOFF);
    for (;;) {
      const joined = await this.askAll();
      if (joined !== undefined) return joined;
      if (this.introduced.size === peers.size) return Object.fromEntries([...this.introduced].sort());
      if (signal.aborted)
        throw new FlotillaError('CLOSED', 'the director was closed before its cluster was bootstrapped');
      if (clock.nowMs() >= deadlineMs) throw this.unreachable(timeoutMs);
      if (backoff.failures % ROUNDS_PER_WARNING === ROUNDS_UNTIL_WARNING) {
        const [problem] = this.problems.values();
        logger.warn({ missing: this.missing(), error: problem }, 'waiting for the other directors');
      }
      await backoff.wait(signal);
    }
  }

  /** Returns the founders when one of the peers already belongs to the cluster. */
  private async askAll(): Promise<Founders | undefined> {
    const missing = [...this.deps.peers].filter(([node]) => !this.introduced.has(node));
    const answers = await Promise.all(missing.map(([node, address]) => this.ask(node, address)));
    return answers.find((founders) => founders !== undefined);
  }

  private async ask(node: NodeId, address: SocketAddress): Promise<Founders | undefined> {
    let reply: IntroductionReply;
    try {
      reply = await this.deps.ask(node, address, this.introduction);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      this.problems.set(node, error.message);
      return undefined;
    }
    return this.accept(node, reply);
  }

  private accept(node: NodeId, reply: IntroductionReply): Founders | undefined {
    const { self } = this.deps;
    if (reply.state === 'member') {
      const known = reply.founders[self.node];
      if (known === self.dataId) return reply.founders;
      if (known === undefined) {
        throw new FlotillaError(
          'PEERS_DISAGREE',
          `director ${node} belongs to a cluster that was bootstrapped without ${self.node}: add it with \`flotilla member add ${self.node}\` and start it with --join`,
        );
      }
      throw new FlotillaError(
        'MEMBER_DATA_LOST',
        `the data directory is empty, but the cluster of ${node} knows ${self.node} with a different data directory: run \`flotilla member remove ${self.node}\`, \`flotilla member add ${self.node}\`, and start it with --join`,
      );
    }
    if (reply.node !== node || reply.peers.join() !== this.introduction.peers.join()) {
      throw new FlotillaError(
        'PEERS_DISAGREE',
        `${node} was started as ${reply.node} with --peers ${reply.peers.join(',')}, this director with ${this.introduction.peers.join(',')}; use the same --peers on all directors`,
      );
    }
    if (reply.initial !== this.introduction.initial) {
      throw new FlotillaError(
        'PEERS_DISAGREE',
        `${node} was restored from a different backup than this director; restore the same one on all directors`,
      );
    }
    this.introduced.set(node, reply.dataId);
    return undefined;
  }

  private missing(): string {
    const { peers } = this.deps;
    const missing = [...peers].filter(([node]) => !this.introduced.has(node));
    return missing.map(([node, address]) => `${node} at ${formatAddress(address)}`).join(', ');
  }

  private unreachable(timeoutMs: number): FlotillaError {
    const [problem] = this.problems.values();
    const why = problem === undefined ? '' : ` (${problem})`;
    return new FlotillaError(
      'PEERS_UNREACHABLE',
      `not reached within ${timeoutMs} ms: ${this.missing()}${why}; a new cluster is bootstrapped once all its --peers are running`,
    );
  }
}

/** Returns the id of the cluster, which is the same on all founders. */
export function clusterIdOf(founders: Founders): string {
  const hash = createHash('sha256');
  for (const [node, dataId] of Object.entries(founders).sort()) hash.update(`${node}=${dataId}\n`);
  return hash.digest('hex').slice(0, CLUSTER_ID_CHARS);
}

const CLUSTER_ID_CHARS = 32;
const ROUNDS_UNTIL_WARNING = 5;
/** A round takes a second, and longer when nothing answers. */
const ROUNDS_PER_WARNING = 20;
const BACKOFF = { baseMs: 50, maxMs: 1_000 };
