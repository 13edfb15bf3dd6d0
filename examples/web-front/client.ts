import { ClusterClient, ensureNodeCertificate } from 'flotilla-rpc';

const cache = globalThis as { flotilla?: Promise<ClusterClient> | undefined };

export function getClient(): Promise<ClusterClient> {
  cache.flotilla ??= connect().catch((error) => {
    cache.flotilla = undefined; // the next request tries again
    throw error;
  });
  return cache.flotilla;
}

async function connect(): Promise<ClusterClient> {
  return await ClusterClient.connect({
    directors: process.env.DIRECTORS ?? '127.0.0.1:7401',
    tls: await ensureNodeCertificate({ dir: process.env.CERTS_DIR ?? 'certs', role: 'client', id: 'client' }),
  });
}
