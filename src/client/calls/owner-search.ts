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
 * Finds the owner for one call to an actor. Any worker of the type answers the call or names the owner with `ACTOR_MOVED`. An
 * owner that is silent gets no call, because its outcome would be unknown. The call goes to other workers instead, until one of
 * them has taken over or the owner is back.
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

  /** Whether a worker has served the type. If so, having none is taken for a deployment instead of a wrong name. */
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

  /** Whether another attempt follows. Those that cannot have reached the actor are limited only by time. */
  mayRetry(error: RpcError, isRepeatable: boolean): boolean {
    if (error.reason === 'ACTOR_MOVED') {
      const worker = isRecord(error.details) ? error.details.worker : undefined;
      this.owners[this.shard] = typeof worker === 'string' ? (worker as NodeId) : undefined;
    }
    if (!isTransient(error) || (error.maybeExecuted && !isRepeatable)) return false;
    if (!error.maybeExecuted && error.reason !== 'OVERLOADED' && error.reason !== 'APPLICATION') return true;
    this.failures += 1;
    return this.failures < this.env.attemptsMax && this.env.budget.withdraw();
  }

  /** The pause before the next attempt; `undefined` when there is no time for one. */
  pauseMs(error: RpcError): number | undefined {
    const { clock, random } = this.env;
    const owner = this.owner();
    this.misses += 1;
    const isFound = error.reason === 'ACTOR_MOVED' && this.misses <= 2 && owner !== undefined && isReachable(owner);
    const pauseMs = isFound ? 0 : Math.max(error.retryAfterMs ?? 0, backoffMs(BACKOFF, this.misses, random.float()));
    // The last attempt has time for its answer, so that the error of the call says what it waited for.
    return clock.nowMs() + 2 * pauseMs < this.endMs ? pauseMs : undefined;
  }

  private owner(): WorkerLink | undefined {
    return this.env.links.get(this.owners[this.shard]);
  }
}

/** The error of a call that has had no owner until its deadline. */
export function noOwner(last: RpcError): RpcError {
  if (last.reason !== 'ACTOR_MOVED') return last;
  const message = `the call timed out waiting for the owner of its actor: ${last.message}`;
  return RpcError.of('DEADLINE', message, { maybeExecuted: false });
}

/**
 * Yields the messages of a stream, and opens it again when its actor has moved.
 *
 * @param open gets the last message in a list, which is empty before the first one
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

/** A worker that was ejected for its failures counts, because no other can answer for it. */
function isReachable({ isSilent, channel, record }: WorkerLink): boolean {
  return !isSilent && channel.state === 'ready' && !channel.peerDraining && record.state === 'active';
}

const BACKOFF = { baseMs: 2, maxMs: 200 };
const MOVES: ReadonlySet<string> = new Set(['ACTOR_LOST', 'CONNECTION_LOST']);
