import { backoffMs, isRecord, isTransient, type NodeId, RpcError } from '../../base/index.js';
import type { AnyMethod, ClusterCallOptions } from '../../rpc/index.js';
import type { Route } from '../balancing/router.js';
import type { WorkerLink } from '../workers/link.js';
import type { CallEnvironment } from './environment.js';

/** The definition of an actor's method, whose calls only one worker accepts. */
export interface OwnedMethod extends AnyMethod {
  /** Inputs with the same number have the same owner. The methods of an actor type share this function. */
  readonly shardOf?: (input: unknown) => number;
  /** Returns the input with which a stream continues after `last` at the next owner. */
  readonly resume?: (input: unknown, last: unknown) => unknown;
}

export interface OwnedCallOptions extends ClusterCallOptions {
  /** What `shardOf` returned, before the input was encoded. */
  readonly shard?: number;
}

/** The owner of a call's shard, if the client knows it and can reach it. */
export function knownOwner(env: CallEnvironment, shardOf: object, shard = 0): WorkerLink | undefined {
  const link = env.links.get(env.owners.get(shardOf)?.[shard]);
  return link !== undefined && isReachable(link) ? link : undefined;
}

/**
 * Finds the owner for one actor call. Any worker that hosts the type either handles the call or redirects with
 * `ACTOR_MOVED`. An unresponsive owner gets no call, because the outcome would be unknown. The call goes to other
 * workers instead, until one of them takes over or the owner recovers.
 */
export class OwnerSearch {
  private readonly env: CallEnvironment;
  /** The owners by shard. Calls by name have their own list, because they have no `shardOf`. */
  private readonly owners: (NodeId | undefined)[];
  private readonly shard: number;
  private readonly endMs: number;
  private misses = 0;
  private failures = 0;

  constructor(env: CallEnvironment, { shardOf }: OwnedMethod, options: OwnedCallOptions | undefined, endMs: number) {
    this.env = env;
    this.owners = (shardOf && env.owners.get(shardOf)) ?? [];
    if (shardOf !== undefined) env.owners.set(shardOf, this.owners);
    this.shard = options?.shard ?? 0;
    this.endMs = Number.isFinite(endMs) ? endMs : env.clock.nowMs() + env.classTimeoutsMs.data;
  }

  /** Whether any worker has served the type. If so, a lack of workers is treated as a deployment, not a wrong name. */
  get wasServed(): boolean {
    return this.owners.length > 0;
  }

  pick(route: Route<WorkerLink>): WorkerLink | undefined {
    const { env } = this;
    const owner = this.owner();
    if (owner !== undefined && isReachable(owner)) return owner;
    if (owner?.channel.state === 'idle') owner.channel.connect();
    const others = route.links.filter(isReachable);
    const link = others.length > 0 ? others[env.random.int(others.length)] : env.router.pick(route, undefined);
    if (link !== undefined) this.owners[this.shard] = link.record.id;
    return link;
  }

  /** Whether to retry. Attempts that cannot have reached the actor are limited only by the deadline. */
  mayRetry(error: RpcError, isReplaySafe: boolean): boolean {
    if (error.reason === 'ACTOR_MOVED') {
      const worker = isRecord(error.details) ? error.details.worker : undefined;
      this.owners[this.shard] = typeof worker === 'string' ? (worker as NodeId) : undefined;
    }
    if (!isTransient(error) || (error.maybeExecuted && !isReplaySafe)) return false;
    if (!error.maybeExecuted && error.reason !== 'OVERLOADED' && error.reason !== 'APPLICATION') return true;
    this.failures += 1;
    return this.failures < this.env.attemptsMax && this.env.budget.withdraw();
  }

  /** The delay before the next attempt; `undefined` if there is no time for one. */
  pauseMs(error: RpcError): number | undefined {
    const { clock, random } = this.env;
    const owner = this.owner();
    this.misses += 1;
    const isFound = error.reason === 'ACTOR_MOVED' && this.misses <= 2 && owner !== undefined && isReachable(owner);
    const pauseMs = isFound ? 0 : Math.max(error.retryAfterMs ?? 0, backoffMs(BACKOFF, this.misses, random.float()));
    // Leaves the last attempt time for its reply, so that the call's error names what it waited for.
    return clock.nowMs() + 2 * pauseMs < this.endMs ? pauseMs : undefined;
  }

  private owner(): WorkerLink | undefined {
    return this.env.links.get(this.owners[this.shard]);
  }
}

/** The error of a call that found no owner before its deadline. */
export function noOwner(last: RpcError): RpcError {
  if (last.reason !== 'ACTOR_MOVED') return last;
  const message = `the call timed out waiting for the owner of its actor: ${last.message}`;
  return RpcError.of('DEADLINE', message, { maybeExecuted: false });
}

/**
 * Yields the messages of a stream, and opens it again when its actor has moved.
 *
 * @param open receives an array that holds the last message, or is empty before the first
 */
export async function* resumedStream(
  open: (last: readonly unknown[]) => AsyncIterable<unknown>,
): AsyncGenerator<unknown, void, undefined> {
  const last: unknown[] = [];
  for (;;) {
    try {
      for await (const message of open(last)) {
        last[0] = message;
        yield message;
      }
      return;
    } catch (error) {
      if (!(error instanceof RpcError) || !error.retryable || !MOVES.has(error.reason)) throw error;
    }
  }
}

/** An ejected worker counts as reachable, because no other worker can serve its actors. */
function isReachable({ isSilent, channel, record }: WorkerLink): boolean {
  return !isSilent && channel.state === 'ready' && !channel.peerDraining && record.state === 'active';
}

const BACKOFF = { baseMs: 2, maxMs: 200 };
const MOVES: ReadonlySet<string> = new Set(['ACTOR_LOST', 'CONNECTION_LOST']);
