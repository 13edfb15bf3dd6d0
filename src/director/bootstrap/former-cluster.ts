import { ClusterService, type ClusterStatus } from '../../admin/index.js';
import { FlotillaError, formatAddress, validAddresses } from '../../base/index.js';
import { type ChannelPool, methodRef } from '../../rpc/index.js';
import { askDirector, type DirectorTarget } from '../members/director-search.js';
import type { NodeRecord, NodeRecordStore } from '../node-record.js';

/**
 * Call when a director of another cluster has dialed this one. An empty data directory looks like a first start, so
 * only its former cluster can show a founder that it has lost its data. The record then prevents further starts.
 *
 * @throws FlotillaError `MEMBER_DATA_LOST`
 */
export async function checkForeignCaller(memory: NodeRecordStore, channels: ChannelPool, caller: DirectorTarget) {
  if (memory.record.bootstrapAddress === undefined) return;
  // Without a usable answer, the caller's next attempt leads to another check.
  const formerPeers = await askDirector(channels, caller, methodRef(ClusterService, 'status'), {})
    .then((status) => formerPeersIn(status as ClusterStatus, memory.record))
    .catch(() => undefined);
  if (formerPeers !== undefined) await memory.write({ formerPeers });
  assertNoFormerCluster(memory.record);
}

/** If all directors of the record's cluster are members of the caller's, returns the addresses of its other members. */
export function formerPeersIn(caller: ClusterStatus, record: NodeRecord): string[] | undefined {
  const own = new Map(Object.entries({ ...record.addresses, [record.node]: record.bootstrapAddress }));
  const members = caller.groups[0]?.members ?? [];
  // A learner that is no founder may never have run: a mistake in `member add` must not stop an unrelated director.
  const started = members.filter(({ id, role }) => role !== 'learner' || id <= own.size);
  const lost = started.filter(({ node, address }) => own.has(node) && own.get(node) === address);
  if (lost.length < own.size || own.has(caller.id)) return undefined;
  const others = members.flatMap(({ node, address }) => (own.has(node) ? [] : (address ?? [])));
  return validAddresses(others).map(formatAddress);
}

/** @throws FlotillaError `MEMBER_DATA_LOST` */
export function assertNoFormerCluster({ node, formerPeers }: NodeRecord): void {
  if (formerPeers === undefined) return;
  const message = `director ${node} began with an empty data directory, but is a member of the cluster at ${formerPeers}: there, run \`flotilla member remove ${node}\` and \`flotilla member add ${node}\`; then move the data directory aside, start ${node} with --join ${formerPeers}, and promote it. To keep the data in this directory instead, or if that cluster has no majority left, see "The first director of a grown cluster" in the book`;
  throw new FlotillaError('MEMBER_DATA_LOST', message);
}
