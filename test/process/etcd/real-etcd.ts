import { type ChildProcess, spawn } from 'node:child_process';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';

/** `.ci/tool etcd` builds it. */
export const ETCD = process.env.ETCD ?? 'etcd';

/** Starts an etcd with one member. It may not be ready yet. */
export async function startEtcd(data: string): Promise<{ readonly process: ChildProcess; readonly endpoint: string }> {
  const [port, peerPort] = await freePorts('127.0.0.1', 2);
  const [own, peer] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`];
  const addresses = ['--listen-client-urls', own, '--advertise-client-urls', own, '--listen-peer-urls', peer];
  const first = ['--initial-advertise-peer-urls', peer, '--initial-cluster', `default=${peer}`];
  return {
    process: spawn(ETCD, ['--data-dir', data, ...addresses, ...first], { stdio: 'ignore' }),
    endpoint: `127.0.0.1:${port}`,
  };
}
