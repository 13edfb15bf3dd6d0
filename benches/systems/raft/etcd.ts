import { spawnSync } from 'node:child_process';
import { goClient } from './go-client.js';
import { type PeerMember, peerSystem } from './peer-cluster.js';
import type { RaftSystem } from './types.js';

/**
 * etcd with default options, which fsync every write.
 *
 * @throws Error with the reason for skipping it
 */
export async function etcdSystem(): Promise<RaftSystem> {
  const [program, startClient] = [etcdProgram(), await goClient('etcd')];
  return peerSystem({ program, reads: ETCD_READS, electionTimeoutMs: 1_000, startClient, argumentsOf: etcdArguments });
}

/** The program in the variable `ETCD`, or else the one on PATH. @throws Error when it does not run */
export function etcdProgram(): string {
  const program = process.env.ETCD ?? 'etcd';
  const { stdout, stderr, status } = spawnSync(program, ['--help'], { encoding: 'utf8' });
  if (status !== 0 || !`${stdout}${stderr}`.includes('--listen-client-http-urls')) {
    throw new Error(`${program} does not run, or is too old; to install it: export $(.ci/tool etcd)`);
  }
  return program;
}

export const ETCD_READS: RaftSystem['reads'] = ['linearizable', 'eventual'];

/** Where other members reach a member; by default on loopback. */
type PeerAddress = Pick<PeerMember, 'name' | 'peerPort'> & { readonly peerHost?: string | undefined };

/** The command line of a member with mutual TLS on all connections. */
export function etcdArguments(
  member: PeerMember & PeerAddress,
  all: readonly PeerAddress[],
  logLevel = 'error',
): string[] {
  const url = (port: number, host = '127.0.0.1') => `https://${host}:${port}`;
  const peerUrl = ({ peerPort, peerHost }: PeerAddress) => url(peerPort, peerHost);
  const flags: Record<string, string> = {
    name: member.name,
    'data-dir': member.dir,
    'listen-peer-urls': peerUrl(member),
    'initial-advertise-peer-urls': peerUrl(member),
    'listen-client-urls': url(member.clientPort),
    'advertise-client-urls': url(member.clientPort),
    // On a TLS port that it shares with HTTP, gRPC goes through Go's HTTP server, which halves etcd's speed.
    'listen-client-http-urls': url(member.httpPort),
    'initial-cluster': all.map((each) => `${each.name}=${peerUrl(each)}`).join(','),
    'log-level': logLevel,
  };
  for (const side of ['', 'peer-']) {
    flags[`${side}cert-file`] = member.tls.cert;
    flags[`${side}key-file`] = member.tls.key;
    flags[`${side}trusted-ca-file`] = member.tls.ca;
    flags[`${side}client-cert-auth`] = 'true';
  }
  return Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
}
