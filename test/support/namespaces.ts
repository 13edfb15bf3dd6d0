import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Hosts in network namespaces, joined by a bridge that has no route to the outside. Host number N has the addresses `10.88.0.N` and
 * `fd88::N`, and resolves names only with its own hosts file. It needs root and iproute2.
 */
export class Namespaces {
  private readonly prefix = `flnet${process.pid}`;
  private readonly dir = mkdtempSync(join(tmpdir(), 'flotilla-hosts-'));
  private readonly spaces: string[] = [];
  private readonly children: ChildProcess[] = [];

  static get areAvailable(): boolean {
    try {
      ip(`netns add flprobe${process.pid}`);
      ip(`netns del flprobe${process.pid}`);
      return true;
    } catch {
      return false;
    }
  }

  constructor() {
    writeFileSync(join(this.dir, 'nsswitch.conf'), 'hosts: files\n');
    this.addSpace(this.prefix);
    ip(`-n ${this.prefix} link add bridge up type bridge mcast_snooping 0`);
  }

  add(host: number): void {
    this.addSpace(`${this.prefix}-${host}`);
    this.connect(host);
  }

  /** Makes the network namespace of this process a host. The process must have been started in a new one. */
  join(host: number): void {
    ip(`netns attach ${this.prefix}-${host} ${process.pid}`);
    this.spaces.push(`${this.prefix}-${host}`);
    this.connect(host);
  }

  /** A disconnected host's packets are dropped without notice. */
  setConnected(host: number, isConnected: boolean): void {
    ip(`-n ${this.prefix} link set port${host} ${isConnected ? 'master bridge' : 'nomaster'}`);
  }

  private connect(host: number): void {
    const space = `${this.prefix}-${host}`;
    ip(`-n ${this.prefix} link add port${host} type veth peer name eth0 netns ${space}`);
    ip(`-n ${this.prefix} link set port${host} master bridge up`);
    ip(`-n ${space} address add 10.88.0.${host}/24 dev eth0`);
    ip(`-n ${space} address add fd88::${host}/64 dev eth0 nodad`);
    for (const device of ['lo', 'eth0']) ip(`-n ${space} link set ${device} up`);
    this.setHosts(host, []);
  }

  /** Replaces the hosts file of a host, also for its running processes. */
  setHosts(host: number, lines: readonly string[]): void {
    writeFileSync(join(this.dir, `hosts-${host}`), ['127.0.0.1 localhost', '::1 localhost', ...lines, ''].join('\n'));
  }

  /** The arguments that run a command on a host. */
  prefixFor(host: number): string[] {
    return ['ip', 'netns', 'exec', `${this.prefix}-${host}`];
  }

  /** Runs a script with Node.js on a host, with an IPC channel. */
  fork(host: number, script: string): ChildProcess {
    // `ip netns exec` gives the command a private mount namespace.
    const mounts = `mount --bind hosts-${host} /etc/hosts && mount --bind nsswitch.conf /etc/nsswitch.conf && exec "$@"`;
    const command = ['netns', 'exec', `${this.prefix}-${host}`, 'sh', '-c', mounts, 'sh', process.execPath, script];
    const env = { ...process.env, RESOLV_MULTI: 'on' };
    const child = spawn('ip', command, { cwd: this.dir, env, stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.children.push(child);
    return child;
  }

  close(): void {
    for (const child of this.children) child.kill('SIGKILL');
    for (const space of this.spaces) ip(`netns del ${space}`);
    rmSync(this.dir, { recursive: true });
  }

  private addSpace(space: string): void {
    ip(`netns add ${space}`);
    this.spaces.push(space);
  }
}

function ip(command: string): void {
  execFileSync('ip', command.split(' '), { stdio: ['ignore', 'ignore', 'pipe'] });
}
