import {
  formatAddress,
  type NodeId,
  Prng,
  type Random,
  RpcError,
  type SocketAddress,
  silentLogger,
} from '../../src/base/index.js';
import { Directors, type LeaderRoute } from '../../src/discovery/index.js';
import { RemoteBackend } from '../../src/metadata/client/requests/remote-backend.js';
import {
  COMMAND_LEVEL,
  implementMetadata,
  type KeyRange,
  LocalBackend,
  Metadata,
  MetadataStore,
  type RangeOp,
  type ReadCommand,
  RequestGuard,
} from '../../src/metadata/index.js';
import { RpcChannel, RpcServer } from '../../src/node/standalone.js';
import { RegistryService } from '../../src/registry/index.js';
import { type AccessPolicy, ALLOW_ALL, CallingPeer, type ChannelPool, implement } from '../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../src/testing/index.js';
import type { MemoryEndpoint } from '../../src/transport/memory/endpoint.js';
import { type FakeGroup, FakeRaft } from './fake-raft.js';
import { testMetadataOptions } from './options.js';

export interface TestDirector {
  readonly address: SocketAddress;
  readonly group: FakeGroup;
  readonly server: RpcServer;
  readonly store: MetadataStore;
  /** `director.metadata`. */
  readonly metadata: Metadata;
  /** Stops answering. Clients do not see their connections end. */
  silence(): void;
  /** Starts again after `silence`, without its old connections. */
  restart(): void;
  /** Stops, which ends its connections. */
  stop(): Promise<void>;
}

export interface TestClient {
  readonly metadata: Metadata;
  readonly backend: RemoteBackend;
  readonly endpoint: MemoryEndpoint;
  readonly channels: ChannelPool;
  readonly route: LeaderRoute;
}

/** The part of the registry with which clients search for a director. */
const ReadyService = { ...RegistryService, methods: { ready: RegistryService.methods.ready } };

export interface MetadataClusterOptions {
  readonly directors?: number;
  readonly seed?: string;
  /** What clients may do. Default: everything. */
  readonly access?: AccessPolicy;
}

/** Clients, and directors that share a log without Raft, on a simulated clock and network. */
export class MetadataCluster {
  readonly clock = new SimulatedClock({ startMs: 1_000 });
  readonly raft = new FakeRaft(this.clock);
  readonly directors: TestDirector[] = [];
  /** The newest commands that all directors know. */
  commandLevel = COMMAND_LEVEL;
  /** False while a director could be elected that knows only the renewals in the log. */
  allInheritLeases = true;
  private readonly access: AccessPolicy;
  private readonly random: Random;
  private readonly network = createMemoryNetwork({ clock: this.clock, latencyMs: 1 });
  private readonly addresses = new Map<NodeId, string>();
  private clients = 0;

  constructor(options: MetadataClusterOptions = {}) {
    this.access = options.access ?? ALLOW_ALL;
    this.random = new Prng(options.seed ?? 'metadata cluster');
    for (let count = options.directors ?? 3; count > 0; count -= 1) this.addDirector();
    this.raft.elect(this.directors[0]?.group);
  }

  get leader(): TestDirector {
    const leader = this.directors.find(({ group }) => group === this.raft.leader);
    if (leader === undefined) throw new Error('expected: a leader');
    return leader;
  }

  get follower(): TestDirector {
    return this.directors.find(({ group }) => group !== this.raft.leader) as TestDirector;
  }

  director(index: number): TestDirector {
    return this.directors[index] as TestDirector;
  }

  elect(index: number | undefined): void {
    this.raft.elect(index === undefined ? undefined : this.director(index).group);
  }

  /** A client that begins with the directors in `known`. Default: all of them. */
  connect(known: readonly TestDirector[] = this.directors, messageBytesMax?: number, id?: string): TestClient {
    this.clients += 1;
    const identity = testIdentity('client', id ?? `c${this.clients}`);
    const endpoint = this.network.createEndpoint({ identity });
    const { clock, random } = this;
    const open = (target: ConstructorParameters<typeof RpcChannel>[0]['target']) =>
      new RpcChannel({ endpoint, target, identity, clock, random, logger: silentLogger, messageBytesMax });
    const seeds = known.map(({ address }) => address);
    const directors = new Directors({ seeds, open, clock, random, logger: silentLogger });
    const { channels, route } = directors;
    const backend = new RemoteBackend(directors, clock, silentLogger);
    return {
      metadata: new Metadata({ backend, clock, random, logger: silentLogger }),
      backend,
      endpoint,
      channels,
      route,
    };
  }

  /** Cuts the connection between a client and some directors. Default: all of them. */
  cut({ endpoint }: TestClient, directors: readonly TestDirector[] = this.directors): void {
    for (const { address } of directors) this.network.cut(endpoint.address, address);
  }

  heal({ endpoint }: TestClient, directors: readonly TestDirector[] = this.directors): void {
    for (const { address } of directors) this.network.heal(endpoint.address, address);
  }

  /** Advances the clock until a promise is settled. */
  async run<T>(promise: Promise<T>, maxMs = 120_000): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    if (!(await this.clock.runUntil(() => isSettled, maxMs))) {
      throw new Error(`the promise was not settled within ${maxMs} ms`);
    }
    return await promise;
  }

  /** The error with which a promise rejects. */
  async failure(promise: Promise<unknown>, maxMs?: number): Promise<RpcError> {
    try {
      await this.run(promise, maxMs);
    } catch (error) {
      if (error instanceof RpcError) return error;
      throw error;
    }
    throw new Error('expected: a rejection');
  }

  async close(): Promise<void> {
    for (const director of this.directors) await director.stop();
  }

  private addDirector(): void {
    const identity = testIdentity('director', `d${this.directors.length + 1}`);
    let endpoint = this.network.createEndpoint({ identity });
    const { address } = endpoint;
    const group = this.raft.add(identity.id);
    const { clock, random, access } = this;
    const store = new MetadataStore({
      group,
      machine: group.machine,
      clock,
      logger: silentLogger,
      allInheritLeases: () => this.allInheritLeases,
      ...testMetadataOptions(),
    });
    group.onForwarded = (command, options) =>
      store.serveForwarded(command, options, (timed) => group.propose(timed, options));
    this.addresses.set(identity.id, formatAddress(address));
    const ending = new AbortController();
    const level = () => this.commandLevel;
    const machine = {
      get hasOwnedLeases() {
        return store.machine.hasOwnedLeases;
      },
      get level() {
        return level();
      },
      countKeys: (range: KeyRange, max: number, revision: number) => store.machine.countKeys(range, max, revision),
      leaseKeyCount: (lease: number) => store.machine.leaseKeyCount(lease),
      leaseHasOwnKeys: (lease: number) => store.machine.leaseHasOwnKeys(lease),
      range: (op: RangeOp) => store.machine.range(op),
      read: (command: ReadCommand) => store.machine.read(command),
      isBelowLeaseQuota: (owner: number | undefined) => store.machine.isBelowLeaseQuota(owner),
    };
    const guard = new RequestGuard({ machine, owners: store.owners, random });
    const services = [
      implementMetadata({
        store,
        guard,
        clock,
        access,
        addressOf: (node) => this.addresses.get(node),
        directors: () => [...this.addresses.values()],
        ending: ending.signal,
      }),
      implement(ReadyService, {
        ready: () => {
          if (group.isCutOff) throw RpcError.of('NO_LEADER', 'cut off');
          return {};
        },
      }),
    ];
    const server = new RpcServer({ identity, services, access, clock, random, logger: silentLogger });
    const listen = (): void => endpoint.listen((connection) => server.accept(connection));
    listen();
    const backend = new LocalBackend({ store, guard, user: new CallingPeer(identity, ALLOW_ALL), clock });
    this.directors.push({
      address,
      group,
      server,
      store,
      metadata: new Metadata({ backend, clock, random, logger: silentLogger }),
      silence: () => endpoint.vanish(),
      restart: () => {
        endpoint = this.network.createEndpoint({ identity, address });
        listen();
      },
      stop: async () => {
        store.close();
        await endpoint.close('stopped');
      },
    });
  }
}
