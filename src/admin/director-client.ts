import {
  type Clock,
  formatAddress,
  linkSignals,
  OPTION,
  OptionReader,
  parseAddress,
  RpcError,
  type SocketAddress,
  type Timer,
  validAddresses,
} from '../base/index.js';
import { type JobQueueStatus, JobService } from '../jobs/protocol/index.js';
import type { Metadata } from '../metadata/index.js';
import { decodeNodeActivity, decodeNodeStats, type NodeActivity, NodeService, type NodeStats } from '../node/index.js';
import {
  type CallOptions,
  type ChannelPool,
  type ChannelTarget,
  type MethodRef,
  methodRef,
  type NodeChannel,
} from '../rpc/index.js';
import { ClusterAdmin, type DirectorCaller } from './cluster-admin.js';
import { type ClusterMember, ClusterService, type ClusterStatus, clusterMismatch } from './cluster-service.js';
import { askPaced } from './many-nodes.js';
import { pingUntilAnswered, type Reach, reachAll, reasonForSilence, targetOf } from './reach.js';

export interface DirectorClientDependencies {
  /** At least one. The other directors are discovered from them. */
  readonly directors: readonly SocketAddress[];
  readonly channels: ChannelPool;
  readonly openMetadata: () => Metadata;
  readonly clock: Clock;
  readonly dispose: () => Promise<void>;
}

/** The result of asking one director for its status. */
export type DirectorAnswer = { readonly address: string } & (
  | { readonly ok: true; readonly status: ClusterStatus }
  | { readonly ok: false; readonly error: RpcError }
);

/** The result of asking one member of the cluster about its calls. */
export type NodeAnswer = { readonly member: ClusterMember } & (
  | { readonly ok: true; readonly stats: NodeStats }
  | { readonly ok: false; readonly error: RpcError }
);

/** One node's report about itself. */
export interface NodeReport {
  readonly member: Pick<ClusterMember, 'id' | 'role' | 'liveness'>;
  readonly activity: Pick<
    NodeActivity,
    'stats' | 'paths' | 'certificateNotAfterMs' | 'issuerExpiry' | 'transport' | 'recentCalls'
  >;
}

type AskOptions = Pick<CallOptions, 'timeoutMs' | 'signal'>;

export interface StatusesOptions extends AskOptions {
  /** How long to wait for the others once the leader has answered, in milliseconds. Default: until `timeoutMs`. */
  readonly graceMs?: number | undefined;
  /** The same, once any director has answered. */
  readonly othersMs?: number | undefined;
}

/**
 * A client that uses only the directors, for metadata, status and administration. It needs neither the worker registry
 * nor a leader, so it can also diagnose a cluster without one.
 */
export class DirectorClient implements AsyncDisposable {
  private readonly deps: DirectorClientDependencies;
  /** Keyed by the address of the director that handles the requests. */
  private readonly admins = new Map<string, ClusterAdmin>();
  private openedMetadata: Metadata | undefined;

  /** @hidden */
  constructor(deps: DirectorClientDependencies) {
    this.deps = deps;
  }

  /** The cluster's metadata store, like `ClusterClient.metadata`. */
  get metadata(): Metadata {
    this.openedMetadata ??= this.deps.openMetadata();
    return this.openedMetadata;
  }

  /**
   * Administers the cluster through the director at `address`. If that director dies, requests fail with
   * `CONNECTION_LOST` after a few seconds, and can be retried on another one.
   */
  admin(address: string): ClusterAdmin {
    const { channels, clock } = this.deps;
    return this.admins.getOrInsertComputed(
      address,
      () => new ClusterAdmin(new SingleDirector(channels, directorAt(address), clock)),
    );
  }

  /**
   * Resolves when one of the given directors has answered a ping.
   *
   * @throws RpcError `UNAUTHENTICATED` if a director rejects the certificate and no other answers, otherwise the error of
   *   the first director
   * @internal
   */
  async waitForAny(timeoutMs: number): Promise<void> {
    const { channels, directors } = this.deps;
    const ended = new AbortController();
    const targets = directors.map((address) => directorAt(formatAddress(address)));
    try {
      await Promise.any(targets.map((target) => pingUntilAnswered(channels, target, timeoutMs, ended.signal)));
    } catch (thrown) {
      const errors = (thrown as AggregateError).errors as RpcError[];
      throw errors.find(({ reason }) => reason === 'UNAUTHENTICATED') ?? errors[0];
    } finally {
      ended.abort();
    }
  }

  /** One director's status and its view of the cluster. */
  async status(address: string, options: AskOptions): Promise<ClusterStatus> {
    return (await this.deps.channels.ask(directorAt(address), STATUS, {}, options)) as ClusterStatus;
  }

  /**
   * Requests the status of every director: the given ones, and those discovered from them. Returns one answer per
   * director, ordered by id. Those that did not answer in time, or for another cluster than the discovering one, come last.
   */
  async statuses(options: StatusesOptions): Promise<DirectorAnswer[]> {
    const { graceMs, othersMs, timeoutMs, signal } = STATUSES_OPTIONS.read(options);
    const answers = new Map<string, DirectorAnswer>();
    const asked = new Set<string>();
    const grace = new AbortController();
    const { signal: ending, unlink } = linkSignals(signal, grace.signal);
    let timer: Timer | undefined;
    let othersTimer: Timer | undefined;
    const ask = async (address: string, clusterId?: string): Promise<void> => {
      if (asked.has(address)) return;
      asked.add(address);
      const answer = await this.statusOf(address, clusterId, { timeoutMs, signal: ending });
      if (graceMs !== undefined && answer.ok && isLeader(answer.status)) {
        timer ??= this.deps.clock.setTimer(graceMs, () => grace.abort(timeoutError('the leader')));
      }
      if (othersMs !== undefined && answer.ok) {
        othersTimer ??= this.deps.clock.setTimer(othersMs, () => grace.abort(timeoutError('another director')));
      }
      const key = answer.ok ? `${answer.status.id} ${answer.status.clusterId}` : address;
      const known = answers.get(key);
      // A director may be queried at two addresses. Prefer the answer from its advertised address.
      if (known === undefined || (answer.ok && answer.status.address === address)) answers.set(key, answer);
      if (answer.ok) await Promise.all(addressesIn(answer.status).map((other) => ask(other, answer.status.clusterId)));
    };
    await Promise.all(this.deps.directors.map((director) => ask(formatAddress(director)))).finally(unlink);
    timer?.cancel();
    othersTimer?.cancel();
    return [...answers].sort(byAnswerAndName).map(([, answer]) => answer);
  }

  /**
   * All directors and workers, according to the director at `address`, or else the first one that answers.
   *
   * @throws RpcError the last director's error, when none answers
   */
  async members(options: AskOptions, address?: string): Promise<readonly ClusterMember[]> {
    const addresses = address === undefined ? this.deps.directors.map(formatAddress) : [address];
    const asking = addresses.map((each) => this.deps.channels.ask(directorAt(each), MEMBERS, {}, options));
    try {
      const reply = (await Promise.any(asking)) as { readonly members: readonly ClusterMember[] };
      return reply.members;
    } catch (error) {
      throw error instanceof AggregateError ? error.errors.at(-1) : error;
    }
  }

  /**
   * Requests the call statistics of every director and worker, in the order of `members`. Connections stay open for a
   * few seconds. In a large cluster it queries up to 200 nodes per second, and the timeout applies to each.
   *
   * @param known the result of `members`, if the caller has it
   * @throws RpcError as `members` does
   */
  async nodes(options: AskOptions, known?: readonly ClusterMember[]): Promise<NodeAnswer[]> {
    const members = known ?? (await this.members(options));
    return await askPaced(this.deps.clock, members, paceOf(options), (member) => this.statsOf(member, options));
  }

  /** Requests each node's activity over the last hour. Omits nodes that do not answer in time. */
  async reports(members: readonly ClusterMember[], options: AskOptions): Promise<NodeReport[]> {
    const asked = askPaced(this.deps.clock, members, paceOf(options), async (member): Promise<NodeReport[]> => {
      if (options?.signal?.aborted) return [];
      try {
        const reply = await this.deps.channels.ask(
          targetOf(member),
          NODE_ACTIVITY,
          {},
          { ...options, priority: 'control' },
        );
        return [{ member, activity: decodeNodeActivity(reply) }];
      } catch {
        return [];
      }
    });
    return (await asked).flat();
  }

  /** The jobs of each method that the caller may call, as the director at `address` gets them from the leader. @internal */
  async jobQueues(address: string, options: AskOptions): Promise<readonly JobQueueStatus[]> {
    return (await this.deps.channels.ask(directorAt(address), JOB_QUEUES, {}, options)) as JobQueueStatus[];
  }

  /** Which members this client reaches in each traffic class. */
  async reach(members: readonly ClusterMember[], timeoutMs: number): Promise<readonly Reach[]> {
    return await reachAll(this.deps.channels, members, timeoutMs);
  }

  /** Idempotent. */
  async close(): Promise<void> {
    await this.openedMetadata?.close();
    await this.deps.channels.close();
    await this.deps.dispose();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  private async statusOf(address: string, clusterId: string | undefined, options: AskOptions): Promise<DirectorAnswer> {
    try {
      const status = await this.status(address, options);
      const error = clusterMismatch(status, clusterId);
      return error === undefined ? { address, ok: true, status } : { address, ok: false, error };
    } catch (thrown) {
      const error = await reasonForSilence(this.deps.channels, directorAt(address), RpcError.from(thrown));
      return { address, ok: false, error };
    }
  }

  private async statsOf(member: ClusterMember, options: AskOptions): Promise<NodeAnswer> {
    try {
      // A cancelled call would still open its connection.
      if (options?.signal?.aborted) throw RpcError.of('CANCELLED_BY_CALLER', 'the query was cancelled');
      const reply = await this.deps.channels.ask(targetOf(member), NODE_STATS, {}, { ...options, priority: 'control' });
      return { member, ok: true, stats: decodeNodeStats(reply) };
    } catch (thrown) {
      return { member, ok: false, error: RpcError.from(thrown) };
    }
  }
}

/** @throws FlotillaError `ADDRESS_INVALID` */
function directorAt(address: string): ChannelTarget {
  return { address: parseAddress(address), role: 'director', id: undefined };
}

function paceOf(options: AskOptions | undefined) {
  return { intervalMs: NODE_INTERVAL_MS, signal: options?.signal };
}

function isLeader({ groups }: ClusterStatus): boolean {
  return groups.some(({ id, role }) => id === METADATA_GROUP && role === 'leader');
}

function timeoutError(other: string): RpcError {
  return RpcError.of('DEADLINE', `no answer in time, although ${other} has answered`);
}

/** The addresses of the other directors, except those that are malformed. */
function addressesIn({ groups }: ClusterStatus): string[] {
  const members = groups.find(({ id }) => id === METADATA_GROUP)?.members ?? [];
  return validAddresses(members.flatMap(({ address }) => address ?? [])).map(formatAddress);
}

function byAnswerAndName([a, first]: [string, DirectorAnswer], [b, second]: [string, DirectorAnswer]): number {
  if (first.ok !== second.ok) return first.ok ? -1 : 1;
  return a < b ? -1 : 1;
}

/**
 * Calls one director. An administrative request may take a minute, so the director is pinged meanwhile. If it has died,
 * the call fails with `CONNECTION_LOST` after `rpc.silenceMs` rather than at its deadline.
 */
export class SingleDirector implements DirectorCaller {
  private readonly channels: ChannelPool;
  private readonly target: ChannelTarget;
  private readonly clock: Clock;
  private readonly channel: NodeChannel;

  constructor(channels: ChannelPool, target: ChannelTarget, clock: Clock) {
    this.channels = channels;
    this.target = target;
    this.clock = clock;
    this.channel = channels.acquire(target).channel;
  }

  async unary(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    const stop = this.keepPinging();
    try {
      return await this.channel.unary(method, input, options);
    } finally {
      stop();
    }
  }

  repeatable(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    return this.unary(method, input, options);
  }

  async *serverStream(method: MethodRef, input: unknown, options?: CallOptions): AsyncGenerator<unknown, void> {
    const stop = this.keepPinging();
    try {
      yield* this.channel.serverStream(method, input, options);
    } finally {
      stop();
    }
  }

  /** Pings the director periodically. The pool detects missing replies. */
  private keepPinging(): () => void {
    let timer: Timer | undefined;
    let isStopped = false;
    const ask = async (): Promise<void> => {
      await this.channels.ask(this.target, PING, {}, PING_OPTIONS).catch(() => undefined);
      if (!isStopped) askLater();
    };
    const askLater = (): void => {
      timer = this.clock.setTimer(PAUSE_MS, () => void ask(), { unref: true });
    };
    askLater();
    return () => {
      isStopped = true;
      timer?.cancel();
    };
  }
}

const NODE_STATS = methodRef(NodeService, 'stats');
const NODE_ACTIVITY = methodRef(NodeService, 'activity');
const METADATA_GROUP = 0;
const STATUS = methodRef(ClusterService, 'status');
const JOB_QUEUES = methodRef(JobService, 'queues');
const MEMBERS = methodRef(ClusterService, 'members');
const PING = methodRef(NodeService, 'ping');
/** Idle connections close after 10 s, so about 2,000 are open at this pace. */
const NODE_INTERVAL_MS = 5;
const PAUSE_MS = 1_000;
const PING_OPTIONS = { timeoutMs: 1_000, priority: 'control' } as const;

const STATUSES_OPTIONS = new OptionReader('INPUT_INVALID', {
  timeoutMs: OPTION.duration,
  signal: OPTION.signal,
  graceMs: OPTION.duration,
  othersMs: OPTION.duration,
});
