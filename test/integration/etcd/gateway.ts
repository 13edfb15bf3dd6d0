import { Director, type DirectorOptions, formatAddress } from '../../../src/index.js';
import { pemFor } from '../transport/quic/support.js';
import { EtcdClient } from './etcd-client.js';

/** A director that serves the etcd API, and a client for it. */
export async function startGateway(
  options: Partial<DirectorOptions> = {},
): Promise<{ director: Director; client: EtcdClient; close: () => Promise<void> }> {
  const director = await Director.start({
    ...options,
    listen: '127.0.0.1:0',
    tls: await pemFor('director', 'd1'),
    etcd: '127.0.0.1:0',
  });
  const client = new EtcdClient(formatAddress(director.etcdAddress!));
  const close = async (): Promise<void> => {
    client.close();
    await director.close();
  };
  return { director, client, close };
}
