import { writeFile } from 'node:fs/promises';
import { natsServer } from '../../harness/programs.js';
import { goClient } from './go-client.js';
import { type PeerMember, peerSystem } from './peer-cluster.js';
import type { RaftSystem } from './types.js';

/**
 * A key-value bucket of NATS JetStream with three replicas in files.
 *
 * @param syncInterval with the default, `2m`, a write is acknowledged before it is on any disk
 * @throws Error with the reason for skipping it
 */
export async function jetStreamSystem(syncInterval: '2m' | 'always'): Promise<RaftSystem> {
  return peerSystem({
    program: natsServer(),
    reads: ['eventual'],
    electionTimeoutMs: 4_000,
    startClient: await goClient('jetstream'),
    argumentsOf: async (member, all) => {
      const file = `${member.dir}.conf`;
      await writeFile(file, JSON.stringify(configOf(member, all, syncInterval), null, 2));
      return ['--config', file];
    },
  });
}

function configOf(member: PeerMember, all: readonly PeerMember[], syncInterval: string): object {
  const tls = { cert_file: member.tls.cert, key_file: member.tls.key, ca_file: member.tls.ca, verify: true };
  const routes = all.map(({ peerPort }) => `nats://127.0.0.1:${peerPort}`);
  return {
    server_name: member.name,
    listen: `127.0.0.1:${member.clientPort}`,
    tls,
    jetstream: { store_dir: member.dir, sync_interval: syncInterval },
    cluster: { name: 'bench', listen: `127.0.0.1:${member.peerPort}`, routes, tls },
  };
}
