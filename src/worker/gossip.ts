import {
  Backoff,
  type FlotillaError,
  formatAddress,
  isWildcard,
  linkSignals,
  type NodeId,
  pause,
  processHealth,
  RpcError,
  type SocketAddress,
  sameAddress,
  unmapIpv4,
} from '../base/index.js';
import { type GossipSettings, gossipNodeOptions } from '../config/index.js';
import { fetchGossipSecrets, GossipNode, Keyring, type Tags } from '../gossip/index.js';
import type { NodeRuntime } from '../node/index.js';
import type { BackoffOptions, ChannelPool } from '../rpc/index.js';

export interface WorkerGossipDependencies {
  readonly runtime: NodeRuntime;
  readonly id: NodeId;
  /** The address at which other nodes reach the worker. A wildcard host is replaced by the one that a member sees. */
  readonly advertise: SocketAddress;
  readonly tags: Tags;
  readonly channels: ChannelPool;
  /** Addresses of directors or workers of the cluster. One reachable address is enough. */
  readonly seeds: () => readonly SocketAddress[];
  /** The director that the worker registers with, once it has chosen one. */
  readonly director: () => SocketAddress | undefined;
  readonly settings: GossipSettings;
  /** Whether the worker has the deny list of the cluster yet. */
  readonly hasDenyList: () => boolean;
  /** Whether to join only after the registration; see `StarvedStart`. */
  readonly isPatient: () => boolean;
  /** Backoff between attempts to join. */
  readonly reconnect: BackoffOptions;
}

/**
 * Joins a worker to the cluster's gossip. Any other member can supply the keys and the director addresses. It retries
 * until it succeeds or is closed; the worker's registration does not wait for it.
 */
export class WorkerGossip {
  private readonly deps: WorkerGossipDependencies;
  private readonly ended = new AbortController();
  private gossip: GossipNode | undefined;
  private readonly startedOrClosed = Promise.withResolvers<void>();
  /** Interrupts the backoff between attempts to join. */
  private backingOff = new AbortController();
  private running: Promise<void> | undefined;
  private keysVersion: number | undefined;
  private isRefreshing = false;

  constructor(deps: WorkerGossipDependencies) {
    this.deps = deps;
  }

  /** `undefined` until another member has supplied the keys. */
  get node(): GossipNode | undefined {
    return this.gossip;
  }

  start(): void {
    this.running ??= this.run();
  }

  /** Waits until there is a gossip node. Resolves with `undefined` if the worker is closed first. */
  async started(): Promise<GossipNode | undefined> {
    if (this.gossip === undefined) await this.startedOrClosed.promise;
    return this.gossip;
  }

  /**
   * The possible director addresses, according to gossip. A director that has moved is listed with both addresses until
   * the old one is confirmed dead.
   */
  knownDirectors(): string[] {
    const directors = this.gossip?.peers('director', ['alive', 'suspect', 'dead']) ?? [];
    return directors
      .flatMap(({ address, otherAddress, state }) => [
        ...(otherAddress === undefined ? [] : [otherAddress]),
        ...(state === 'dead' ? [] : [address]),
      ])
      .map(formatAddress);
  }

  /** The other workers in this state. */
  otherWorkers(state: 'alive' | 'dead'): readonly { readonly id: NodeId; readonly address: SocketAddress }[] {
    return this.gossip?.peers('worker', [state]) ?? [];
  }

  /** Returns the addresses of the directors. It waits at most `timeoutMs` until one is known. */
  async directors(timeoutMs: number): Promise<readonly string[]> {
    const { clock } = this.deps.runtime;
    const endMs = clock.nowMs() + timeoutMs;
    this.backingOff.abort(); // The join may have been deferred until now.
    for (;;) {
      const found = this.knownDirectors();
      if (found.length > 0 || clock.nowMs() >= endMs || this.ended.signal.aborted) return found;
      await pause(clock, POLL_MS, this.ended.signal);
    }
  }

  /** Called with the key version that a director has reported. Fetches the keys if they have changed. */
  onKeysVersion(version: number): void {
    // A director is reachable, so try to join now: gossip is how this worker finds the others when that one is gone.
    // This runs on every lease renewal, and `abort` creates an exception even for a signal that is already aborted.
    if (!this.backingOff.signal.aborted) this.backingOff.abort();
    if (this.keysVersion === version || this.isRefreshing) return;
    const isFirst = this.keysVersion === undefined;
    this.keysVersion = version;
    // The keys of the first reported version have just been fetched.
    if (!isFirst) void this.refresh();
  }

  /** Key versions of different histories cannot be compared. */
  onNewHistory(): void {
    this.keysVersion = UNCONFIRMED_VERSION;
  }

  /** Notifies the other members that this worker is leaving. */
  async leave(): Promise<void> {
    await this.gossip?.leave();
  }

  close(): void {
    this.ended.abort();
    this.gossip?.close();
    this.startedOrClosed.resolve();
  }

  private get askTimeoutMs(): number {
    return Math.round(processHealth(this.deps.runtime.clock).scale(ASK_TIMEOUT_MS));
  }

  private async run(): Promise<void> {
    const { runtime, reconnect } = this.deps;
    const backoff = new Backoff(runtime, reconnect);
    while (!this.ended.signal.aborted) {
      this.backingOff = new AbortController();
      try {
        if (!this.deps.isPatient()) {
          const secrets = await this.fetchSecrets();
          if (!this.ended.signal.aborted) await this.join(secrets);
          return;
        }
      } catch (thrown) {
        const { message } = thrown as FlotillaError;
        runtime.logger.debug({ error: message }, 'gossip not joined yet');
      }
      const { signal, unlink } = linkSignals(this.ended.signal, this.backingOff.signal);
      await backoff.wait(signal);
      unlink();
    }
  }

  /** Asks the worker's own director first. That needs no handshake, and spreads the workers over the directors. */
  private fetchSecrets(): ReturnType<typeof fetchGossipSecrets> {
    const { channels, seeds } = this.deps;
    const director = this.deps.director();
    const isOwn = (seed: SocketAddress): boolean => director !== undefined && sameAddress(seed, director);
    const ordered = [...seeds()].sort((a, b) => Number(isOwn(b)) - Number(isOwn(a)));
    return fetchGossipSecrets({ channels, seeds: ordered, timeoutMs: this.askTimeoutMs });
  }

  private async join(secrets: Awaited<ReturnType<typeof fetchGossipSecrets>>): Promise<void> {
    const { runtime, id, tags, settings } = this.deps;
    const { clusterId, keys } = secrets;
    const gossip = new GossipNode({
      ...runtime,
      id,
      role: 'worker',
      address: this.addressFrom(secrets.observed),
      tags,
      channels: this.deps.channels,
      knowsDenied: this.deps.hasDenyList,
      keyring: new Keyring(clusterId, keys),
      ...gossipNodeOptions(settings),
    });
    this.gossip = gossip;
    // That worker may be on the deny list, and have the keys from before its revocation.
    if (secrets.sourceRole !== 'director') this.keysVersion = UNCONFIRMED_VERSION;
    this.startedOrClosed.resolve();
    await this.meet(gossip, secrets.source);
  }

  /** Each seed would cost a handshake and send the whole member list, so the others are only asked if the first attempt fails. */
  private async meet(gossip: GossipNode, source: SocketAddress): Promise<void> {
    await gossip.join([source], { timeoutMs: this.askTimeoutMs }).catch(() => undefined);
    await gossip.join(this.deps.seeds(), { timeoutMs: 0 });
  }

  private addressFrom(observed: string): SocketAddress {
    const { advertise } = this.deps;
    if (!isWildcard(advertise.host)) return advertise;
    // The port is correct, because connections to seeds use the socket that this worker listens on.
    const host = observed.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');
    if (host === '') throw RpcError.of('NOT_CONNECTED', 'its own address is not known yet');
    return { host: unmapIpv4(host), port: advertise.port };
  }

  /** Asks only the director that has reported the version, because any other member may still be in a former history. */
  private async refresh(): Promise<void> {
    const { gossip } = this;
    const { runtime, channels, director } = this.deps;
    if (gossip === undefined) return;
    this.isRefreshing = true;
    try {
      const secrets = await fetchGossipSecrets({
        channels,
        seeds: [director() ?? []].flat(),
        timeoutMs: this.askTimeoutMs,
      });
      if (gossip.useSecrets(secrets)) await this.meet(gossip, secrets.source);
    } catch (thrown) {
      this.keysVersion = UNCONFIRMED_VERSION;
      runtime.logger.warn({ error: RpcError.from(thrown).message }, 'the new gossip keys could not be fetched');
    } finally {
      this.isRefreshing = false;
    }
  }
}

/** Differs from every version that a director reports, so that its next reply makes the worker fetch the keys. */
const UNCONFIRMED_VERSION = -1;
const ASK_TIMEOUT_MS = 3_000;
const POLL_MS = 50;
