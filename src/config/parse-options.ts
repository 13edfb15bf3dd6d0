import { checkContradictions } from './check-combinations.js';
import { checkOptions } from './check-options.js';
import { connectionLimits } from './connection-limits.js';
import { endpointSettings, serverStreamsMaxOf } from './endpoint-settings.js';
import { resolveCompression } from './schema/calls.js';
import { resolveGossip } from './schema/gossip.js';
import type { Options, ParsedOptions, Settings } from './schema/options.js';
import { resolveTransport, type TransportSettings } from './schema/transport.js';

export type ClientSettings = Pick<
  Settings,
  'transport' | 'network' | 'rpc' | 'retry' | 'reconnect' | 'balancing' | 'outlier' | 'compression'
>;
/** Workers and directors also take the client options, for `context.client`. */
export type WorkerSettings = ClientSettings & Pick<Settings, 'lease' | 'gossip'>;

/**
 * Checks options and fills in the defaults. It accepts the groups of all roles, so that one configuration file can
 * serve the whole cluster.
 *
 * @param memoryBytes the memory of a node that accepts connections, which bounds their default limits
 * @throws FlotillaError `OPTION_INVALID`: `option rpc.lanes is 0; allowed: 1..64`
 */
export function parseOptions(input: unknown = {}, memoryBytes = Number.POSITIVE_INFINITY): Settings {
  const parsed = checkOptions(input);
  const { transport, rpc } = input as Options;
  const { connectionsMax, connectionsPerPeerMax } = connectionLimits(
    {
      connectionsMax: transport?.connectionsMax === undefined ? undefined : parsed.transport.connectionsMax,
      connectionsPerPeerMax: rpc?.connectionsPerPeerMax === undefined ? undefined : parsed.rpc.connectionsPerPeerMax,
    },
    memoryBytes,
  );
  const settings: Settings = {
    ...parsed,
    transport: resolveTransport({ ...parsed.transport, connectionsMax }, sharedWindowBytes(parsed)),
    rpc: { ...parsed.rpc, connectionsPerPeerMax },
    compression: resolveCompression(parsed.compression),
    gossip: resolveGossip(parsed.gossip),
  };
  checkContradictions(settings);
  return settings;
}

/** The smallest connection window that a stream can get, on the main or the bulk connection. */
function sharedWindowBytes({ transport, network }: ParsedOptions): number {
  const { main } = endpointSettings({ transport: resolveTransport(transport), network });
  return Math.min(main.connectionWindowBytes, transport.connectionWindowBytes);
}

/** Checks the options of the group `transport`, such as `{ idleTimeoutMs: '1m' }`. Throws as {@link parseOptions}. */
export function parseTransportOptions(input: unknown = {}): TransportSettings {
  return parseOptions({ transport: input }).transport;
}

/** Checks all options and returns the groups that a `ClusterClient` uses. Throws as {@link parseOptions}. */
export function parseClientOptions(input?: unknown): ClientSettings {
  const { transport, network, rpc, retry, reconnect, balancing, outlier, compression } = parseOptions(input);
  return { transport, network, rpc, retry, reconnect, balancing, outlier, compression };
}

/** Checks all options and returns the groups that a worker uses. Throws as {@link parseOptions}. */
export function parseWorkerOptions(input?: unknown, memoryBytes?: number): WorkerSettings {
  const { transport, rpc, lease, gossip } = parseOptions(input, memoryBytes);
  const settings = { ...parseClientOptions(input), transport, rpc, lease, gossip };
  if ((input as Options | undefined)?.transport?.streamsMax !== undefined) return settings;
  // All subscribers of a gateway share one connection, and must leave streams for its large calls.
  const streamsMax = settings.transport.streamsMax + Math.floor((serverStreamsMaxOf(settings) ?? 0) / 2);
  return { ...settings, transport: { ...settings.transport, streamsMax } };
}
