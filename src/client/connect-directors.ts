import { DirectorClient } from '../admin/index.js';
import { anyDirectorAt } from '../discovery/index.js';
import type { Metadata } from '../metadata/index.js';
import { ChannelPool, type ChannelTarget } from '../rpc/index.js';
import { accessFollowerOf, directorsOf, openMetadata, type StandaloneParts } from './assemble.js';
import { openParts } from './connect.js';
import type { DirectoryOptions } from './options.js';

/**
 * Creates a client that only talks to directors. It connects with its first call, which fails when no director can be
 * reached.
 *
 * @throws FlotillaError `OPTION_INVALID`, `ADDRESS_INVALID`, `CERT_MISSING`, `CERT_INVALID`
 */
export async function connectDirectors(options: DirectoryOptions): Promise<DirectorClient> {
  return assembleDirectors(await openParts(options));
}

/**
 * Creates a `DirectorClient`. Its surveys reach the directors of any cluster, and its metadata client stays in one. It keeps its
 * deny list up to date while it is connected to one of the given directors.
 */
export function assembleDirectors(options: StandaloneParts): DirectorClient {
  const { runtime, directors, open } = options;
  const channels = new ChannelPool(open, runtime.clock);
  const view = directorsOf(options);
  const connected = () => view.current ?? directors.find((address) => channels.isConnected(anyDirectorAt(address)));
  const acquire = (target: ChannelTarget) => (view.current === undefined ? channels : view.channels).acquire(target);
  const follower = accessFollowerOf(options, { acquire }, connected);
  follower?.start();
  const dispose = async (): Promise<void> => {
    await follower?.close();
    await view.close();
    await options.dispose();
  };
  const metadata = (): Metadata => {
    const answering = connected();
    if (answering !== undefined) view.use(answering);
    return openMetadata(options, view);
  };
  return new DirectorClient({ directors, channels, openMetadata: metadata, clock: runtime.clock, dispose });
}
