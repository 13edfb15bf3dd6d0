import { RpcError, type Settle } from '../../../base/index.js';
import type { DirectorCall, KnownDirector, LeaderRoute } from '../../../discovery/index.js';
import type { CommandSettle } from '../../../raft/index.js';

/** One call to one director. After `abandon` its answer is ignored. */
export class DirectorAttempt implements Settle, DirectorCall {
  readonly startedMs: number;
  readonly isForLeader: boolean;
  isRead = false;
  /** Cancels the transfer of a large request or reply, which would share the link with its retry. */
  transfer: AbortController | undefined;
  private readonly director: KnownDirector;
  private readonly route: LeaderRoute;
  private readonly settle: CommandSettle;

  constructor(
    route: LeaderRoute,
    director: KnownDirector,
    startedMs: number,
    isForLeader: boolean,
    settle: CommandSettle,
  ) {
    this.route = route;
    this.director = director;
    this.startedMs = startedMs;
    this.isForLeader = isForLeader;
    this.settle = settle;
    route.track(director, this);
  }

  resolve(value: unknown): void {
    const { director, settle } = this;
    if (!director.calls.delete(this)) return;
    if (value instanceof Uint8Array) settle.resolve(value);
    else
      settle.reject(
        RpcError.of('PEER_VIOLATION', `director ${director.name} answered with something other than bytes`),
      );
  }

  reject(error: RpcError): void {
    if (!this.director.calls.delete(this)) return;
    if (this.isForLeader) this.route.onFailure(this.director, error);
    else this.route.onReadFailure(this.director, error);
    this.settle.reject(error);
  }

  abandon(why: string): void {
    const { director } = this;
    if (!director.calls.delete(this)) return;
    const isUnsent = director.channel.withdraw?.(this) === true;
    if (!isUnsent) this.transfer?.abort();
    const message = `no answer from director ${director.name}: ${why}`;
    this.settle.reject(RpcError.of(isUnsent ? 'NOT_CONNECTED' : 'PROPOSAL_UNKNOWN', message));
  }
}
