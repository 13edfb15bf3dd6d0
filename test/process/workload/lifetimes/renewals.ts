import { renameSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeRole } from '../../../../src/base/index.js';
import { DevelopmentCa } from '../../../../src/certs/index.js';
import { nodeFiles } from '../../../../src/certs/node-certificate.js';
import type { ClusterClient } from '../../../../src/index.js';
import { CLIENT_ID, type WorkloadCluster } from '../cluster.js';
import { Identity } from '../service.js';

/** Replaces the certificates of some roles on disk, with new keys. */
export class Renewals {
  private readonly cluster: WorkloadCluster;
  private readonly client: ClusterClient;
  private readonly nodes: typeof NODES;

  constructor(cluster: WorkloadCluster, client: ClusterClient, roles: readonly NodeRole[]) {
    this.cluster = cluster;
    this.client = client;
    this.nodes = NODES.filter(({ role }) => roles.includes(role));
  }

  /**
   * Returns the Unix time at which the new certificates expire, after each has been presented on a connection.
   *
   * @throws Error if one is not used
   */
  async renew(validityMs: number): Promise<number> {
    const dir = this.cluster.certificates;
    const ca = DevelopmentCa.load(dir);
    const notAfterMs = Math.ceil((Date.now() + validityMs) / 1_000) * 1_000;
    for (const node of this.nodes) {
      const { certPem, keyPem } = await ca.issue({ ...node, notAfter: new Date(notAfterMs) });
      const { certFile, keyFile } = nodeFiles(dir, node.id);
      replace(keyFile, keyPem);
      replace(certFile, certPem);
    }
    const deadlineMs = Date.now() + ADOPTION_MS_MAX;
    for (const { id } of this.nodes) {
      while (!(await this.hasPresented(id, notAfterMs))) {
        if (Date.now() > deadlineMs) throw new Error(`no connection uses the renewed certificate of ${id}`);
        await sleep(100);
      }
    }
    return notAfterMs;
  }

  private async hasPresented(id: string, notAfterMs: number): Promise<boolean> {
    if (id === CLIENT_ID) return (await this.client.service(Identity).callerExpiry()) === notAfterMs;
    return [...this.cluster.connections.values()].some(({ peer }) => peer.id === id && peer.notAfterMs === notAfterMs);
  }
}

/** Without an fsync, which would block the client in this process. */
function replace(file: string, text: string): void {
  writeFileSync(`${file}.new`, text, { mode: 0o600 });
  renameSync(`${file}.new`, file);
}

const ADOPTION_MS_MAX = 30_000;
const NODES: readonly { readonly role: NodeRole; readonly id: string }[] = [
  { role: 'director', id: 'd1' },
  { role: 'worker', id: 'w1' },
  { role: 'worker', id: 'w2' },
  { role: 'client', id: CLIENT_ID },
];
