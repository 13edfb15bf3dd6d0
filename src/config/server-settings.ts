import { type MessageCompression, messageCompression, serverStreamsMaxOf } from './endpoint-settings.js';
import { definedOnly } from './role-options.js';
import type { Settings } from './schema/options.js';

/** The limits for a node's `RpcServer`. */
export function serverLimits(settings: Pick<Settings, 'network' | 'rpc'>) {
  const { concurrentCallsMax, connectionsPerPeerMax, messageBytesMax } = settings.rpc;
  const { control, data, bulk } = settings.network;
  return {
    concurrentCallsMax,
    connectionsPerPeerMax,
    messageBytesMax,
    classCallsMax: definedOnly({
      control: control.concurrentCallsMax,
      data: data.concurrentCallsMax,
      bulk: bulk.concurrentCallsMax,
    }),
    classStreamsMax: definedOnly({ control: control.streamsMax, data: data.streamsMax, bulk: bulk.streamsMax }),
    callsPerPeerMax: settings.rpc.callsPerPeerMax ?? Math.max(64, Math.floor(concurrentCallsMax / 4)),
    serverStreamsMax: serverStreamsMaxOf(settings),
    ...definedOnly({ propagateHeaders: settings.rpc.propagateHeaders }),
    loadShedding: settings.rpc.loadShedding,
    retryAfterMs: 100,
    helloTimeoutMs: 5_000,
  };
}

/** How replies to users' calls are compressed. */
export function replyCompression({ compression }: Pick<Settings, 'compression'>): MessageCompression {
  return messageCompression(compression, compression.responses);
}

/** Selects the compression of a director's reply by method: user service, metadata, Raft or anything else. */
export function directorCompression(settings: Pick<Settings, 'compression'>): (method: string) => MessageCompression {
  const { algorithm, metadata, replication, registry } = settings.compression;
  const users = replyCompression(settings);
  return (method) => {
    if (!method.startsWith('flotilla.')) return users;
    const own = method.startsWith('flotilla.raft.') ? replication : registry;
    const aboveBytes = method.startsWith('flotilla.metadata.') ? metadata : own;
    return { algorithm, aboveBytes, streamsAboveBytes: aboveBytes };
  };
}
