import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Network namespaces that stand in for Kubernetes pods. Each has its own address, which changes when the pod is
 * recreated, and an `/etc/hosts` file in place of the DNS of a headless service. Only root can create them.
 */
export class Pods {
  private readonly prefix = `fl${process.pid}`;
  private readonly addresses = new Map<string, string>();
  private made = 0;

  static get areAvailable(): boolean {
    try {
      execFileSync('ip', ['netns', 'add', PROBE], { stdio: 'ignore' });
      execFileSync('ip', ['netns', 'del', PROBE], { stdio: 'ignore' });
      return true;
    } catch {
      return false;
    }
  }

  constructor() {
    ip('netns', 'add', this.prefix);
    ip('-n', this.prefix, 'link', 'add', 'bridge', 'type', 'bridge');
    ip('-n', this.prefix, 'link', 'set', 'bridge', 'up');
  }

  /** Creates a pod, or recreates it with another address. Its previous processes must have exited. */
  make(pod: string): string {
    if (this.addresses.has(pod)) this.remove(pod);
    this.made += 1;
    const address = `10.87.0.${this.made}`;
    const space = this.spaceOf(pod);
    const port = `port${this.made}`;
    ip('netns', 'add', space);
    ip('-n', this.prefix, 'link', 'add', port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', space);
    ip('-n', this.prefix, 'link', 'set', port, 'master', 'bridge', 'up');
    ip('-n', space, 'address', 'add', `${address}/24`, 'dev', 'eth0');
    for (const device of ['lo', 'eth0']) ip('-n', space, 'link', 'set', device, 'up');
    this.addresses.set(pod, address);
    mkdirSync(this.etcOf(pod), { recursive: true });
    this.writeHosts();
    return address;
  }

  /** The prefix that runs a command in a pod. */
  within(pod: string): readonly string[] {
    return ['ip', 'netns', 'exec', this.spaceOf(pod)];
  }

  close(): void {
    for (const pod of [...this.addresses.keys()]) this.remove(pod);
    ip('netns', 'del', this.prefix);
  }

  private remove(pod: string): void {
    ip('netns', 'del', this.spaceOf(pod));
    rmSync(this.etcOf(pod), { recursive: true });
    this.addresses.delete(pod);
  }

  /** Running processes see the new names, because each file is rewritten in place. */
  private writeHosts(): void {
    const names = [...this.addresses].map(([pod, address]) => `${address} ${pod} ${pod}.directors`);
    const hosts = `127.0.0.1 localhost\n${names.join('\n')}\n`;
    for (const pod of this.addresses.keys()) writeFileSync(join(this.etcOf(pod), 'hosts'), hosts);
  }

  private spaceOf(pod: string): string {
    return `${this.prefix}-${pod}`;
  }

  /** `ip netns exec` shows the files of this folder in `/etc`. */
  private etcOf(pod: string): string {
    return join('/etc/netns', this.spaceOf(pod));
  }
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'pipe'] });
}

const PROBE = `flprobe${process.pid}`;
