import { askDirectors, type ClusterAdmin, directorFor, GRACE_MS } from '../../admin/index.js';
import { withDirectors } from '../connect-client.js';
import type { ConnectFlags } from '../input/shared-options.js';

/** Runs `use` with the administration of the cluster, at any director that answers. */
export async function withAdmin<T>(flags: ConnectFlags, use: (admin: ClusterAdmin) => Promise<T>): Promise<T> {
  return await withDirectors(flags, async (client) => {
    const { address } = directorFor(await askDirectors(client, GRACE_MS.any), undefined);
    return await use(client.admin(address));
  });
}
