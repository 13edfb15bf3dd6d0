import { randomBytes } from 'node:crypto';
import { formatAddress, nodeId, parseAddress, pause, REASONS, RpcError } from '../base/index.js';
import { NodeService } from '../node/index.js';
import { type CallOptions, type Carrier, type ChannelPool, type ChannelTarget, methodRef } from '../rpc/index.js';
import type { ClusterMember } from './cluster-service.js';
import { askPaced } from './many-nodes.js';

/** Whether one node reaches another one in each traffic class. */
export interface Reach {
  readonly to: string;
  /** Empty when all classes are reachable. */
  readonly problems: readonly ReachProblem[];
  /**
   * The UDP payload size in use on the path to the node, and the maximum that an unrestricted path would allow. Missing
   * if it was not measured.
   */
  readonly datagrams?: { readonly bytes: number; readonly bytesMax: number };
}

type TrafficClass = NonNullable<CallOptions['priority']>;

export interface ReachProblem {
  readonly trafficClass: TrafficClass;
  /** The UDP address that does not answer. */
  readonly address: string;
  readonly why: string;
}

/**
 * Pings other nodes in each traffic class (bulk on their bulk port) and measures each path's datagram size. Never
 * rejects.
 */
export async function reachAll(
  channels: ChannelPool,
  members: readonly Pick<ClusterMember, 'id' | 'role' | 'address'>[],
  timeoutMs: number,
): Promise<Reach[]> {
  const targets = members.map((member) => ({ to: member.id, target: targetOf(member) }));
  return await askPaced(channels.clock, targets, { intervalMs: NODE_INTERVAL_MS }, async ({ to, target }) => {
    const problems = await problemsTo(channels, target, timeoutMs);
    const isPartitioned = problems.some(({ trafficClass }) => trafficClass !== 'bulk');
    const datagrams = isPartitioned ? undefined : await datagramsTo(channels, target, timeoutMs);
    return { to, problems, ...(datagrams === undefined ? {} : { datagrams }) };
  });
}

/** Sends messages that span several datagrams until path MTU discovery settles or the timeout expires. */
async function datagramsTo(
  channels: ChannelPool,
  target: ChannelTarget,
  timeoutMs: number,
): Promise<Reach['datagrams']> {
  const { clock } = channels;
  const endMs = clock.nowMs() + timeoutMs;
  let carrier: Carrier | undefined;
  const onCarrier = (used: Carrier): void => {
    carrier = used;
  };
  try {
    for (;;) {
      // Random bytes cannot be compressed.
      const options = { priority: 'data', timeoutMs, onCarrier } as const;
      await channels.ask(target, PING, { padding: randomBytes(PADDING_BYTES) }, options);
      const size = carrier?.datagramSize;
      if (size === undefined) return undefined;
      if (size.isSettled || clock.nowMs() >= endMs) return { bytes: size.bytes, bytesMax: size.bytesMax };
      await pause(clock, PROBE_PAUSE_MS);
    }
  } catch {
    return undefined;
  }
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
      // Until the bulk port answers, bulk messages use the main port.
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
  // Data and bulk cannot work if the control connection fails.
  if (control.length > 0) return control;
  return [...(await ask('data')), ...(await ask('bulk'))];
}

/**
 * Pings a node until it answers, if only with an error such as `OVERLOADED`. It retries when a connection fails.
 *
 * @throws RpcError that of the last ping; `UNAUTHENTICATED` does not wait for the timeout
 */
export async function pingUntilAnswered(
  channels: ChannelPool,
  target: ChannelTarget,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = channels;
  const endMs = clock.nowMs() + timeoutMs;
  for (;;) {
    const leftMs = Math.max(1, Math.ceil(endMs - clock.nowMs()));
    try {
      await channels.ask(target, PING, {}, { priority: 'control', timeoutMs: leftMs, waitForReady: false, signal });
      return;
    } catch (thrown) {
      const error = RpcError.from(thrown);
      if (error.reason === 'UNAUTHENTICATED') throw error;
      if (!isSilence(error)) return;
      if (signal.aborted || clock.nowMs() + RETRY_MS >= endMs) throw error;
    }
    await pause(clock, RETRY_MS);
  }
}

/**
 * Checks whether a node did not answer because either side rejected the other's certificate.
 *
 * @returns that rejection, otherwise `silence`
 */
export async function reasonForSilence(
  channels: ChannelPool,
  target: ChannelTarget,
  silence: RpcError,
): Promise<RpcError> {
  if (silence.reason !== 'DEADLINE') return silence;
  try {
    // Without `waitForReady`, the call fails immediately with the connection error.
    const options = { timeoutMs: REASON_MS, priority: 'control' } as const;
    await channels.use(target, (channel) => channel.unary(PING, {}, options));
    return silence;
  } catch (thrown) {
    const error = RpcError.from(thrown);
    return error.reason === 'UNAUTHENTICATED' ? error : silence;
  }
}

/** Whether the node did not answer. `UNAUTHENTICATED` is an answer: the caller needs another certificate. */
export function isSilence({ reason }: RpcError): boolean {
  const { arrived, againstPeer, passing } = REASONS[reason];
  return (arrived === 'no' || arrived === 'unknown') && againstPeer && passing !== 'no';
}

const PING = methodRef(NodeService, 'ping');
/** Each node takes two handshakes and path MTU discovery. */
const NODE_INTERVAL_MS = 25;
const BULK_POLL_MS = 250;
const RETRY_MS = 250;
const REASON_MS = 100;
/** Fills two packets of the maximum size, but still fits a lane of the main connection. */
const PADDING_BYTES = 33_000;
const PROBE_PAUSE_MS = 20;
