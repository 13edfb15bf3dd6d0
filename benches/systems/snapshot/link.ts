import { execFileSync } from 'node:child_process';
import { Child, type Launcher } from '../../harness/child.js';
import { goProgram } from '../../harness/programs.js';

/** The properties of each direction of a link. */
export interface LinkPath {
  /** Counts whole IP packets; 0 for no limit. */
  readonly bitsPerSecond: number;
  /** The router drops a packet that would wait longer than this. */
  readonly queueMs: number;
  readonly delayMs: number;
  readonly lossRate: number;
}

export type Side = 0 | 1;

/** Only delays packets by the time that it takes to copy them. */
export const DIRECT_PATH: LinkPath = { bitsPerSecond: 0, queueMs: 0, delayMs: 0, lossRate: 0 };

/**
 * Two network namespaces and the router between them, which is the program in `benches/peers/link`. The namespaces have no
 * names, so the kernel removes them when their last process exits.
 *
 * A link needs Go, and Linux with user namespaces, `/dev/net/tun` and the programs `unshare`, `nsenter` and `ip`.
 */
export class Link {
  private readonly router: Child;
  private namespaces: readonly string[] = [];

  private constructor(router: Child) {
    this.router = router;
  }

  /** Builds the router. Resolves to its path. @throws Error with the reason why this machine cannot have a link */
  static async build(): Promise<string> {
    if (process.platform !== 'linux') throw new Error('network namespaces need Linux');
    const program = await goProgram('benches/peers/link');
    await (await Link.start(program, DIRECT_PATH)).stop();
    return program;
  }

  /** @param tcpAlgorithm the congestion control of TCP; by default that of the machine */
  static async start(program: string, path: LinkPath, tcpAlgorithm?: string): Promise<Link> {
    // A real router does not wait for the CPU of the hosts. Only root can raise a priority.
    const nice = process.getuid?.() === 0 ? ['nice', '-n', '-15'] : [];
    const link = new Link(new Child('link', { program }, '', [], [...nice, 'unshare', '--user', '--map-root-user']));
    try {
      link.namespaces = await link.router.request<string[]>('start', path);
      const route = `route add default dev link0${tcpAlgorithm === undefined ? '' : ` congctl ${tcpAlgorithm}`}`;
      for (const side of [0, 1] as const) link.ip(side, 'link set lo up', 'link set link0 txqueuelen 10000 up', route);
      return link;
    } catch (error) {
      await link.stop();
      throw error;
    }
  }

  /** Gives a side an address, such as one of the {@link HOSTS}. */
  addHost(side: Side, host: string): void {
    this.ip(side, `address add ${host}/32 dev link0`);
  }

  /** Starts a process on a side. */
  launcher(side: Side): Launcher {
    const user = `--user=/proc/${this.router.pid}/ns/user`;
    return ['nsenter', user, `--net=${this.namespaces[side]}`, '--preserve-credentials'];
  }

  /** The bytes of large packets from this side that have reached the other one, with headers and retransmissions. */
  async bulkBytesFrom(side: Side): Promise<number> {
    return (await this.router.request<readonly [number, number]>('bulkBytes'))[side];
  }

  stop(): Promise<void> {
    return this.router.stop();
  }

  private ip(side: Side, ...commands: string[]): void {
    const [program = '', ...args] = this.launcher(side);
    const env = { ...process.env, PATH: `${process.env.PATH}:/usr/sbin:/sbin` };
    execFileSync(program, [...args, 'ip', '-batch', '-'], { input: `${commands.join('\n')}\n`, env, stdio: 'pipe' });
  }
}

/** The addresses of the three members. */
export const HOSTS = ['10.78.0.1', '10.78.0.2', '10.78.0.3'] as const;
