import { execFileSync, spawnSync } from 'node:child_process';
import type { Child, Launcher } from '../../harness/child.js';

/** Starts a process in a new network namespace. The kernel removes it, with its devices, when the process exits. */
export const OWN_NAMESPACE: Launcher = ['unshare', '--net'];
export const VETH_SERVER_HOST = '10.77.0.1';
export const VETH_CLIENT_HOST = '10.77.0.2';

export function canCreateVeth(): boolean {
  return spawnSync('unshare', ['--net', 'nsenter', 'ip', 'link', 'add', 'type', 'veth']).status === 0;
}

/** Connects two processes that were started with {@link OWN_NAMESPACE} by a veth pair with an MTU of 1,500 bytes. */
export async function connectByVeth(server: Child, client: Child): Promise<void> {
  // A process that answers has entered its namespace.
  await Promise.all([server.request('usage'), client.request('usage')]);
  ip(server, `link add veth0 type veth peer name veth0 netns ${client.pid}`);
  ip(server, `address add ${VETH_SERVER_HOST}/30 dev veth0`, 'link set veth0 up', 'link set lo up');
  ip(client, `address add ${VETH_CLIENT_HOST}/30 dev veth0`, 'link set veth0 up', 'link set lo up');
}

function ip({ pid }: Child, ...commands: string[]): void {
  execFileSync('nsenter', ['--target', String(pid), '--net', 'ip', '-batch', '-'], { input: commands.join('\n') });
}
