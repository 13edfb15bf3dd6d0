// ANCHOR: client
import { ClusterClient } from 'flotilla-rpc/client';

const shared = globalThis as { flotilla?: Promise<ClusterClient> };

export function getClient(): Promise<ClusterClient> {
  shared.flotilla ??= ClusterClient.connect({
    directors: process.env.DIRECTORS ?? '127.0.0.1:7401',
    tls: { caFile: 'certs/ca.crt', certFile: 'certs/client.crt', keyFile: 'certs/client.key' },
  }).catch((error) => {
    shared.flotilla = undefined; // The next request tries again.
    throw error;
  });
  return shared.flotilla;
}
// ANCHOR_END: client
