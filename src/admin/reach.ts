import { formatAddress, nodeId, parseAddress, pause, RpcError } from '../base/index.js';
import { NodeService } from '../node/index.js';
import { type CallOptions, type Carrier, type ChannelPool, type ChannelTarget, methodRef } from '../rpc/index.js';
import type { ClusterMember } from './cluster-service.js';

/** Whether one node reaches another one in each traffic class. */
export interface Reach {
  readonly to: string;
  /** What did not work; empty when everything did. */
  readonly problems: readonly ReachProblem[];
}

type TrafficClass = NonNullable<CallOptions['priority']>;

export interface ReachProblem {
  readonly trafficClass: TrafficClass;
  /** The UDP address that does not answer. */
  readonly address: string;
  readonly why: string;
}

/** Asks other nodes for a sign of life in each traffic class, bulk on their second UDP port. Never rejects. */
export async function reachAll(
  channels: ChannelPool,
  members: readonly Pick<ClusterMember, 'id' | 'role' | 'address'>[],
  timeoutMs: number,
): Promise<Reach[]> {
  return await Promise.all(
    members.map(async (member) => ({
      to: member.id,
      problems: await problemsTo(channels, targetOf(member), timeoutMs),
    })),
  );
}

/** @throws FlotillaError `ADDRESS_INVALID`, `ID_INVALID` */
export function targetOf({ id, role, address }: Pick<ClusterMember, 'id' | 'role' | 'address'>): ChannelTarget {
  return { address: parseAddress(address), role, id: nodeId(id) };
}

async function problemsTo(channels: ChannelPool, target: ChannelTarget, timeoutMs: number): Promise<ReachProblem[]> {
  const { host, port } = target.address;
  let bulkPort: number | undefined;
  const ask = async (trafficClass: TrafficClass): Promise<ReachProblem[]> => {
    let usedPort: number | undefined;
    const onCarrier = (carrier: Carrier): void => {
      usedPort = carrier.remote?.port;
      bulkPort ??= carrier.bulkPort;
    };
    const options = { priority: trafficClass, timeoutMs, onCarrier };
    const wantedPort = trafficClass === 'bulk' ? (bulkPort ?? port) : port;
    const problem = (why: string): ReachProblem[] => {
      return [{ trafficClass, address: formatAddress({ host, port: wantedPort }), why }];
    };
    try {
      // Until the second port answers, bulk messages use the first one.
      for (let waitedMs = 0; waitedMs < timeoutMs; waitedMs += BULK_POLL_MS) {
        await channels.ask(target, PING, {}, options);
        if (usedPort === undefined || usedPort === wantedPort) return [];
        await pause(channels.clock, BULK_POLL_MS);
      }
      return problem('no connection');
    } catch (error) {
      return problem(RpcError.from(error).message);
    }
  };
  const control = await ask('control');
  // Data and bulk need the same connection first.
  if (control.length > 0) return control;
  return [...(await ask('data')), ...(await ask('bulk'))];
}

/**
 * Finds out whether a node did not answer because one of the two refuses the other's certificate.
 *
 * @returns that refusal, otherwise `silence`
 */
export async function reasonForSilence(
  channels: ChannelPool,
  target: ChannelTarget,
  silence: RpcError,
): Promise<RpcError> {
  if (silence.reason !== 'DEADLINE') return silence;
  try {
    // Without `waitForReady`, the call fails at once with the reason why there is no connection.
    const options = { timeoutMs: REASON_MS, priority: 'control' } as const;
    await channels.use(target, (channel) => channel.unary(PING, {}, options));
    return silence;
  } catch (thrown) {
    const error = RpcError.from(thrown);
    return error.reason === 'UNAUTHENTICATED' ? error : silence;
  }
}

const PING = methodRef(NodeService, 'ping');
const BULK_POLL_MS = 250;
const REASON_MS = 100;
