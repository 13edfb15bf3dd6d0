import { execFileSync } from 'node:child_process';
import { readlinkSync } from 'node:fs';
import { Child, type Launcher } from '../../harness/child.js';
import type { LinkPath } from './link-process.js';

/** A network namespace in which every IP packet for 127.0.0.1 is delayed or lost, whether it belongs to UDP or TCP. */
export interface LossyLink {
  /** Starts a child process in the namespace. */
  readonly launcher: Launcher;
  stop(): Promise<void>;
}

/**
 * Resolves to the link, or to the reason why this machine cannot have one. It needs Linux with user namespaces and `/dev/net/tun`,
 * the programs `unshare`, `nsenter` and `ip`, and the package `koffi`.
 */
export async function startLossyLink(path: LinkPath): Promise<LossyLink | string> {
  if (process.platform !== 'linux') return 'network namespaces need Linux';
  const unshare = ['unshare', '--user', '--map-root-user', '--net'];
  let link: Child | undefined;
  try {
    probe(unshare);
    const child = new Child('lossy link', './link-process.js', import.meta.url, [], unshare);
    link = child;
    await child.request('start', { path, outerNamespace: readlinkSync('/proc/self/ns/net') });
    const launcher = ['nsenter', '--target', String(child.pid), '--user', '--net', '--preserve-credentials'];
    probe(launcher);
    return { launcher, stop: () => child.stop() };
  } catch (error) {
    await link?.stop();
    return (error instanceof Error ? error.message : String(error)).trim().replaceAll('\n', ': ');
  }
}

/** @throws Error when the launcher does not work */
function probe([program = '', ...args]: Launcher): void {
  execFileSync(program, [...args, 'true'], { stdio: 'pipe' });
}
