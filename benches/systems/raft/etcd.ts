import { spawnSync } from 'node:child_process';
import { goClient } from './go-client.js';
import { type PeerMember, peerSystem } from './peer-cluster.js';
import type { RaftSystem } from './types.js';

/**
 * etcd with default options, which fsync every write. The program is the one in the variable `ETCD`, or else on PATH.
 *
 * @throws Error with the reason for skipping it
 */
export async function etcdSystem(): Promise<RaftSystem> {
  const program = process.env.ETCD ?? 'etcd';
  const { stdout, stderr, status } = spawnSync(program, ['--help'], { encoding: 'utf8' });
  if (status !== 0 || !`${stdout}${stderr}`.includes('--listen-client-http-urls')) {
    throw new Error(`${program} does not run, or is too old; to install it: export $(.ci/tool etcd)`);
  }
  const startClient = await goClient('etcd');
  return peerSystem({ program, reads: ETCD_READS, electionTimeoutMs: 1_000, startClient, argumentsOf });
}

export const ETCD_READS: RaftSystem['reads'] = ['linearizable', 'eventual'];

function argumentsOf(member: PeerMember, all: readonly PeerMember[]): string[] {
  const url = (port: number) => `https://127.0.0.1:${port}`;
  const flags: Record<string, string> = {
    name: member.name,
    'data-dir': member.dir,
    'listen-peer-urls': url(member.peerPort),
    'initial-advertise-peer-urls': url(member.peerPort),
    'listen-client-urls': url(member.clientPort),
    'advertise-client-urls': url(member.clientPort),
    // On a TLS port that it shares with HTTP, gRPC goes through Go's HTTP server, which halves etcd's speed.
    'listen-client-http-urls': url(member.httpPort),
    'initial-cluster': all.map(({ name, peerPort }) => `${name}=${url(peerPort)}`).join(','),
    'log-level': 'error',
  };
  for (const side of ['', 'peer-']) {
    flags[`${side}cert-file`] = member.tls.cert;
    flags[`${side}key-file`] = member.tls.key;
    flags[`${side}trusted-ca-file`] = member.tls.ca;
    flags[`${side}client-cert-auth`] = 'true';
  }
  return Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
}
