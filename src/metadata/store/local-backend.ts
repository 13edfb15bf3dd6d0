import { type Clock, linkSignals, RpcError } from '../../base/index.js';
import type { CommandSettle, WritePriority } from '../../raft/index.js';
import type { AttemptSettle, MetadataBackend, MetadataWatchRequest } from '../backend.js';
import type { WatchMessage } from '../protocol/watch-codec.js';
import { type AskedConsistency, consistencyUnder } from '../read-policy.js';
import { type MetadataStore, settleWith } from './metadata-store.js';
import type { ReplyReader } from './reply-budget.js';
import type { MetadataUser, RequestGuard } from './request-guard.js';
import { watchStream } from './watches/watch-set.js';
import { WatchTicker } from './watches/watch-ticker.js';

export interface LocalBackendDependencies {
  readonly store: MetadataStore;
  readonly guard: RequestGuard;
  readonly user: MetadataUser;
  readonly clock: Clock;
}

/** Gives `director.metadata` direct access to the director's own store, with user permissions. */
export class LocalBackend implements MetadataBackend {
  private readonly deps: LocalBackendDependencies;
  private readonly reader: ReplyReader;
  private readonly ended = new AbortController();
  private readonly ticker: WatchTicker;

  /** @param deps.user the director itself */
  constructor(deps: LocalBackendDependencies) {
    this.deps = deps;
    this.reader = { user: deps.user.id, unsentBytes: 0 };
    this.ticker = new WatchTicker(deps.clock, HEARTBEAT_MS / 2);
  }

  get hasLeader(): boolean {
    return this.deps.store.group.leadership.leader !== undefined;
  }

  execute(request: Uint8Array, timeoutMs: number, settle: AttemptSettle, priority: WritePriority): void {
    const { store, guard, user } = this.deps;
    store.owners.identify(user, { timeoutMs, priority, caller: settle }, settle, (options) =>
      store.submitAdmitted(guard.admit(request, user), this.reader, options, settle),
    );
  }

  executeAll(requests: Uint8Array, timeoutMs: number, settle: AttemptSettle, priority: WritePriority): void {
    const { store, guard, user } = this.deps;
    store.owners.identify(user, { timeoutMs, priority, caller: settle }, settle, (options) =>
      store.submitAdmitted(guard.admitAll(requests, user), this.reader, options, settle),
    );
  }

  range(request: Uint8Array, asked: AskedConsistency, timeoutMs: number, settle: CommandSettle): void {
    const { store } = this.deps;
    const consistency = consistencyUnder(store.readPolicy, asked);
    settleWith(store.rangeEncoded(request, { consistency, timeoutMs, reader: this.reader }), settle);
  }

  async *watch(request: MetadataWatchRequest, given: AbortSignal): AsyncGenerator<WatchMessage, void, undefined> {
    const { store } = this.deps;
    const { signal, unlink } = linkSignals(given, this.ended.signal);
    try {
      yield* watchStream({
        store,
        request,
        signal,
        ticker: this.ticker,
        heartbeatMs: HEARTBEAT_MS,
        sendsHeartbeats: false,
        user: this.deps.user.id,
      });
    } finally {
      unlink();
    }
    if (this.ended.signal.aborted) throw RpcError.of('CLOSED', 'the metadata client was closed');
  }

  async close(): Promise<void> {
    this.ended.abort();
  }
}

const HEARTBEAT_MS = 1_000;
