import { Prng, RpcError, silentLogger } from '../../src/base/index.js';
import type { MetadataBackend, MetadataWatchRequest } from '../../src/metadata/backend.js';
import { LocalBackend, Metadata, MetadataStore, RequestGuard } from '../../src/metadata/index.js';
import type { CommandSettle } from '../../src/raft/index.js';
import { ALLOW_ALL, CallingPeer } from '../../src/rpc/index.js';
import { SimulatedClock, testIdentity } from '../../src/testing/index.js';
import { FakeRaft } from './fake-raft.js';
import { testMetadataOptions } from './options.js';

/** One history of a store. */
export interface TestHistory {
  readonly raft: FakeRaft;
  readonly backend: LocalBackend;
  /** Another client, which knows only this history. */
  readonly other: Metadata;
}

/**
 * A client in virtual time whose store the test replaces. A restored store keeps the revisions of its backup, so the client gets no
 * help from the directors.
 */
export class ReplacedStore {
  readonly clock = new SimulatedClock({ startMs: 1_000 });
  readonly client: Metadata;
  history: TestHistory;
  /** While this is set, the client's requests fail without being executed. */
  isDown = false;
  /** One for each attempt of the client to start a watch. */
  readonly watchSignals: AbortSignal[] = [];
  private readonly random = new Prng('replaced store');
  private readonly hasOwnedLeases: boolean;
  private readonly listeners = new Set<() => void>();
  private readonly pending = new Set<CommandSettle>();

  /** @param options.hasOwnedLeases `false` for sequential ids of leases and sessions, which every history repeats */
  constructor({ hasOwnedLeases = true } = {}) {
    this.hasOwnedLeases = hasOwnedLeases;
    this.history = this.restore([]);
    this.client = this.clientOf({
      execute: (request, timeoutMs, settle, priority) =>
        this.attempt(settle, (own) => this.history.backend.execute(request, timeoutMs, own, priority)),
      executeAll: (requests, timeoutMs, settle, priority) =>
        this.attempt(settle, (own) => this.history.backend.executeAll(requests, timeoutMs, own, priority)),
      range: (request, consistency, timeoutMs, settle) =>
        this.attempt(settle, (own) => this.history.backend.range(request, consistency, timeoutMs, own)),
      watch: (request, signal) => this.watch(request, signal),
      onNewHistory: (listener) => {
        this.listeners.add(listener);
        return () => this.listeners.delete(listener);
      },
      close: async () => undefined,
    });
  }

  backup(): readonly Uint8Array[] {
    return [...this.history.raft.log];
  }

  /** Starts a store that the client does not use yet. With an empty backup, it is an unrelated cluster. */
  restore(backup: readonly Uint8Array[]): TestHistory {
    const { clock, random } = this;
    const identity = testIdentity('director', 'd1');
    const raft = new FakeRaft(clock);
    const group = raft.add(identity.id);
    const { machine } = group;
    const store = new MetadataStore({ group, machine, clock, logger: silentLogger, ...testMetadataOptions() });
    for (const command of backup) raft.commit(command);
    raft.elect(group);
    const guard = new RequestGuard({ machine, owners: store.owners, random, allSupport: () => this.hasOwnedLeases });
    const backend = new LocalBackend({ store, guard, user: new CallingPeer(identity, ALLOW_ALL), clock });
    return { raft, backend, other: this.clientOf(backend) };
  }

  switchTo(history: TestHistory): void {
    const abandoned = [...this.pending];
    this.pending.clear();
    this.history = history;
    this.isDown = false;
    for (const listener of this.listeners) listener();
    for (const settle of abandoned) settle.reject(RpcError.of('PROPOSAL_UNKNOWN', 'the connection was dropped'));
  }

  /** Advances the clock until a promise is settled. */
  async run<T>(promise: Promise<T>, maxMs = 5_000): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    if (!(await this.clock.runUntil(() => isSettled, maxMs))) throw new Error(`not settled within ${maxMs} ms`);
    return await promise;
  }

  private clientOf(backend: MetadataBackend): Metadata {
    return new Metadata({ backend, clock: this.clock, random: this.random, logger: silentLogger });
  }

  private async *watch(request: MetadataWatchRequest, signal: AbortSignal) {
    this.watchSignals.push(signal);
    if (this.isDown) throw RpcError.of('NO_LEADER', 'down');
    yield* this.history.backend.watch(request, signal);
    throw RpcError.of('CANCELLED_BY_CALLER', 'the watch was aborted');
  }

  private attempt(settle: CommandSettle, send: (settle: CommandSettle) => void): void {
    if (this.isDown) {
      settle.reject(RpcError.of('NO_LEADER', 'down'));
      return;
    }
    this.pending.add(settle);
    send({
      resolve: (reply) => this.pending.delete(settle) && settle.resolve(reply),
      reject: (error) => this.pending.delete(settle) && settle.reject(error),
    });
  }
}
