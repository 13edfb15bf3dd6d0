import type { AccessControl } from '../access/index.js';
import { type Clock, pause } from '../base/index.js';
import { isListed } from '../certs/index.js';
import type { EtcdGateway, EtcdMember } from '../etcd/index.js';
import { COMMAND_LEVEL } from '../metadata/index.js';
import type { AuditLog } from '../node/index.js';
import type { ClusterRuntime } from './cluster-runtime.js';
import type { DirectorDependencies } from './dependencies.js';
import { changeMembers } from './handlers.js';

/**
 * Starts the etcd gateway, if it is enabled. Its code is loaded lazily, so that other directors do not pay for it.
 *
 * @throws FlotillaError `ADDRESS_INVALID`, `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`
 */
export async function startEtcd(
  deps: DirectorDependencies,
  cluster: ClusterRuntime,
  access: AccessControl,
  audit: AuditLog,
): Promise<EtcdGateway | undefined> {
  if (deps.etcd === undefined) return undefined;
  const { EtcdGateway } = await import('../etcd/index.js');
  const { clock, random, logger } = deps.runtime;
  await waitForFeatureLevel(cluster, clock);
  const gateway = await EtcdGateway.start({
    ...deps.etcd,
    access,
    recordAction: (call, input, result) => audit.logAction(call, input, result),
    isDenied: (client) => isListed(client, deps.runtime.endpoint.trust.denied),
    onVerified: (client) => access.seen.add(client),
    host: {
      store: cluster.metadata,
      guard: cluster.guard,
      node: deps.node,
      clusterId: cluster.clusterId,
      settings: deps.etcd.settings,
      clock,
      random,
      logger,
      members: () => membersOf(cluster),
      accounts: () => cluster.access.etcdAccounts,
      onAccessChange: (listener) => access.onChange(listener),
      changeMembers: async (change, askedBy, timeoutMs) => {
        await changeMembers(cluster, { ...change, askedBy }, timeoutMs, deps.runtime);
      },
    },
  });
  access.onChange(() => gateway.closeDenied());
  cluster.publishEtcd(gateway.urlFor(deps.address.host));
  return gateway;
}

/**
 * etcd leases need commands above level 1. A new cluster raises its feature level shortly after
 * it starts, so this waits briefly for that.
 */
async function waitForFeatureLevel({ metadata }: ClusterRuntime, clock: Clock): Promise<void> {
  const endMs = clock.nowMs() + FEATURE_LEVEL_WAIT_MS;
  while (metadata.machine.level < COMMAND_LEVEL && clock.nowMs() < endMs) await pause(clock, CHECK_MS);
}

function membersOf(cluster: ClusterRuntime): EtcdMember[] {
  const { config } = cluster.groups.metadata.status();
  const records = new Map(cluster.directory.list().map((record) => [record.id, record]));
  return config.members.map(({ id, node }) => ({
    node,
    address: cluster.addressText(node),
    clientUrl: records.get(node)?.etcd,
    isLearner: !config.voters.includes(id),
    hasStarted: records.has(node),
  }));
}

const FEATURE_LEVEL_WAIT_MS = 3_000;
const CHECK_MS = 20;
