import {
  type AdmissionReply,
  DirectorService,
  decodeAdmissionReply,
  decodeIntroductionReply,
  type IntroductionReply,
} from '../../admin/index.js';
import {
  Backoff,
  FlotillaError,
  formatAddress,
  isPermanentRejection,
  type NodeId,
  RpcError,
  type SocketAddress,
} from '../../base/index.js';
import { Directors } from '../../discovery/index.js';
import type { KvMachine } from '../../metadata/index.js';
import type { NodeRuntime } from '../../node/index.js';
import { type ChannelPool, methodRef, type OpenChannel } from '../../rpc/index.js';
import { bootstrapGroups, type GroupsDependencies, METADATA_GROUP, prepareGroups } from '../groups/director-groups.js';
import { askDirector } from '../members/director-search.js';
import type { ClusterRecord, NodeRecordStore } from '../node-record.js';
import { ClusterBootstrap, clusterIdOf } from './cluster-bootstrap.js';
import { beginFirstHistory } from './first-revision.js';
import { assertNoFormerCluster } from './former-cluster.js';

export interface ClusterFormationDependencies extends Pick<GroupsDependencies, 'storage' | 'userGroups'> {
  readonly machine: KvMachine;
  readonly runtime: Pick<NodeRuntime, 'clock' | 'random' | 'logger' | 'resolve'>;
  readonly node: NodeId;
  /** The address at which other nodes reach this director. */
  readonly address: SocketAddress;
  readonly memory: NodeRecordStore;
  /** The directors of a new cluster, including this one. */
  readonly peers: ReadonlyMap<NodeId, SocketAddress> | undefined;
  /** Directors of the cluster to which this one was added. */
  readonly join: readonly SocketAddress[];
  readonly channels: ChannelPool;
  readonly openChannel: OpenChannel;
  /** Maximum time to wait for the other directors. 0 means no limit. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/**
 * Makes a director a cluster member: it resumes its membership, bootstraps a cluster with its peers, or joins an
 * existing one.
 */
export class ClusterFormation {
  private readonly deps: ClusterFormationDependencies;
  private bootstrapping: ClusterBootstrap | undefined;

  constructor(deps: ClusterFormationDependencies) {
    this.deps = deps;
  }

  /** Returns the answer to a director that introduces itself. */
  introduction(): IntroductionReply | undefined {
    const { cluster } = this.deps.memory.record;
    if (cluster !== undefined) return { state: 'member', founders: { ...cluster.founders } };
    return this.bootstrapping?.answer();
  }

  /**
   * @throws FlotillaError `PEERS_UNREACHABLE`, `PEERS_DISAGREE`, `MEMBER_DATA_LOST`, `NOT_ADMITTED`, `BACKUP_CORRUPT`,
   * `DATA_DIR_FOREIGN`, `DISK_FAILED`, `CLOSED`
   */
  async enter(): Promise<ClusterRecord> {
    const { memory, join } = this.deps;
    assertNoFormerCluster(memory.record);
    const { cluster } = memory.record;
    if (cluster !== undefined) return cluster;
    return join.length > 0 ? await this.join() : await this.bootstrap();
  }

  private async bootstrap(): Promise<ClusterRecord> {
    const { node, address, memory, runtime, timeoutMs, signal, storage, machine, channels } = this.deps;
    const peers = this.deps.peers ?? new Map([[node, address]]);
    if (!peers.has(node)) {
      throw new FlotillaError('OPTION_INVALID', `option peers does not name this director, ${node}`);
    }
    const initial = await storage.initialState();
    this.bootstrapping = new ClusterBootstrap({
      self: { node, dataId: memory.record.dataId },
      peers,
      initial: initial?.checksum ?? '',
      ask: async (to, at, introduction) =>
        decodeIntroductionReply(await askDirector(channels, { address: at, id: to }, INTRODUCE, introduction)),
      ...runtime,
      timeoutMs,
      signal,
    });
    const founders = await this.bootstrapping.run();
    const nodes = Object.keys(founders).sort() as NodeId[];
    if (initial !== undefined) await machine.restore(initial.chunks());
    beginFirstHistory(machine, founders);
    const ids = await bootstrapGroups(this.deps, nodes, initial?.groups);
    const missing = initial === undefined ? [] : ids.filter((id) => id !== METADATA_GROUP && !initial.groups.has(id));
    if (missing.length > 0)
      runtime.logger.warn({ groups: missing }, 'the backup lacks these groups, which start empty');
    const member = nodes.indexOf(node) + 1;
    const cluster: ClusterRecord = {
      id: clusterIdOf(founders),
      founders: { ...founders },
      members: Object.fromEntries(ids.map((id) => [String(id), member])),
    };
    const addresses = Object.fromEntries([...peers].map(([peer, at]) => [peer, formatAddress(at)]));
    const bootstrapAddress = initial === undefined ? formatAddress(address) : undefined;
    await memory.write({ cluster, addresses, bootstrapAddress });
    runtime.logger.info({ cluster: cluster.id, directors: nodes }, 'cluster bootstrapped');
    return cluster;
  }

  private async join(): Promise<ClusterRecord> {
    const { memory, runtime, storage } = this.deps;
    // This rejects logs of another cluster before the cluster assigns a member id to this directory.
    await prepareGroups(storage, this.groupIds(), runtime);
    const directors = new Directors({ ...runtime, seeds: this.deps.join, open: this.deps.openChannel });
    const { clusterId, members, addresses } = await this.requestAdmission(directors).finally(() => directors.close());
    // The director may be a member of groups that its options do not contain yet.
    await prepareGroups(storage, Object.keys(members).map(Number), runtime);
    const cluster: ClusterRecord = { id: clusterId, founders: {}, members };
    await memory.write({ cluster, addresses });
    runtime.logger.info({ cluster: cluster.id, member: members['0'] }, 'joined the cluster');
    return cluster;
  }

  /** Asks the cluster for this director's member ids. */
  private async requestAdmission(directors: Directors): Promise<AdmissionReply> {
    const { node, memory, runtime, timeoutMs, signal } = this.deps;
    const { clock, logger } = runtime;
    const request = { node, dataId: memory.record.dataId, address: formatAddress(this.deps.address) };
    const deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : clock.nowMs() + timeoutMs;
    const backoff = new Backoff(runtime, BACKOFF);
    for (;;) {
      try {
        const address = await directors.find(backoff.failures, signal);
        return decodeAdmissionReply(await askDirector(directors.channels, { address, id: undefined }, ADMIT, request));
      } catch (thrown) {
        const error = RpcError.from(thrown);
        const final = permanentError(error);
        if (final !== undefined) throw final;
        if (signal.aborted) throw new FlotillaError('CLOSED', 'the director was closed before it had joined');
        if (clock.nowMs() >= deadlineMs) {
          const message = `no director of the cluster answered within ${timeoutMs} ms (tried ${directors}): ${error.message}`;
          throw new FlotillaError('PEERS_UNREACHABLE', message, { cause: error });
        }
        const level = backoff.failures % ATTEMPTS_PER_WARNING === ATTEMPTS_UNTIL_WARNING ? 'warn' : 'debug';
        logger[level]({ director: String(directors), error: error.message }, 'waiting for a director of the cluster');
      }
      await backoff.wait(signal);
    }
  }

  private groupIds(): number[] {
    return [METADATA_GROUP, ...this.deps.userGroups.map((group) => group.id)];
  }
}

/** Returns the error to throw for a permanent rejection, or `undefined` when another attempt may succeed. */
function permanentError(error: RpcError): FlotillaError | undefined {
  const { message } = error;
  if (error.reason === 'MEMBER_UNKNOWN') return new FlotillaError('NOT_ADMITTED', message, { cause: error });
  if (error.reason === 'MEMBER_CLAIMED') return new FlotillaError('MEMBER_DATA_LOST', message, { cause: error });
  return isPermanentRejection(error) ? new FlotillaError(error.reason, message, { cause: error }) : undefined;
}

const INTRODUCE = methodRef(DirectorService, 'introduce');
const ADMIT = methodRef(DirectorService, 'admit');
const ATTEMPTS_UNTIL_WARNING = 5;
/** An attempt takes a second or more. */
const ATTEMPTS_PER_WARNING = 20;
const BACKOFF = { baseMs: 50, maxMs: 1_000 };
