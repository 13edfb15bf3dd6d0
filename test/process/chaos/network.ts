import { Prng, type SocketAddress } from '../../../src/base/index.js';
import { type ProxyDirection, type ProxyPath, UdpProxy } from '../../../src/testing/index.js';
import { TcpProxy } from './tcp-proxy.js';
import { type ChaosTransport, usesTcp } from './transports.js';

/** A fault on the links between some nodes. */
export interface LinkFault {
  readonly path: Partial<ProxyPath>;
  readonly isUdpOnly?: boolean;
  affects(from: string, to: string): boolean;
}

/**
 * The network between the nodes. Each socket of a node is reached through a dedicated proxy, whose address the node
 * advertises. A node sends from its listening port, so the proxies can identify the sender. Datagrams from an unknown
 * port are from clients. With TCP, each node has its own loopback address for this purpose, which needs Linux.
 */
export class Network {
  readonly faults = new Set<LinkFault>();
  private readonly owners = new Map<number, string>();
  private readonly proxies: UdpProxy[] = [];
  private readonly tcpProxies: TcpProxy[] = [];
  private readonly hosts = new Map<string, string>();
  private readonly clients = new Set<string>();
  /** Single paths that are cut, each by the names of its two ends. */
  private readonly cuts = new Set<readonly string[]>();
  private readonly seed: string;
  private readonly transport: ChaosTransport | undefined;

  /** @param transport without it, only UDP passes */
  constructor(seed: string, transport?: ChaosTransport) {
    this.seed = seed;
    this.transport = transport;
  }

  /** How many chunks the TCP proxies have carried, and how many of them hit a fault. */
  get tcpChunks(): { readonly all: number; readonly delayed: number } {
    const sum = (name: 'chunks' | 'delayed') => this.tcpProxies.reduce((all, { counters }) => all + counters[name], 0);
    return { all: sum('chunks'), delayed: sum('delayed') };
  }

  /** Returns the IP address on which `node` has to listen. */
  addHost(node: string): string {
    if (!usesTcp(this.transport)) return '127.0.0.1';
    const host = `127.0.0.${this.hosts.size + 2}`;
    this.hosts.set(host, node);
    return host;
  }

  /** Returns the address on which a client has to listen, so that `cutPaths` can tell it from the other clients. */
  addClient(name: string, port: number): string {
    this.clients.add(name);
    this.owners.set(port, name);
    return `${this.addHost(name)}:${port}`;
  }

  /** Cuts the paths between one node and some nodes or single clients. Returns a callback that heals them. */
  cutPaths(node: string, others: readonly string[]): () => void {
    const cuts = others.map((other) => [node, other]);
    for (const cut of cuts) this.cuts.add(cut);
    return () => {
      for (const cut of cuts) this.cuts.delete(cut);
    };
  }

  /** Returns the port of 127.0.0.1 through which others reach the socket of `node` at `port`. */
  async add(node: string, port: number, host = '127.0.0.1', proxyPort = 0): Promise<number> {
    const { transport } = this;
    const target = { host, port };
    const listen = { host: '127.0.0.1', port: proxyPort };
    const seed = `${this.seed} ${node} ${this.proxies.length}`;
    const between = (other = CLIENTS, direction: ProxyDirection, isTcp: boolean): Partial<ProxyPath> | undefined =>
      direction === 'toTarget' ? this.pathOf(other, node, isTcp) : this.pathOf(node, other, isTcp);
    this.owners.set(target.port, node);
    const udpPath = (client: SocketAddress, direction: ProxyDirection) =>
      transport === 'tcp'
        ? { lossRate: 1 }
        : between(this.owners.get(client.port) ?? this.hosts.get(client.host), direction, false);
    const proxy = await UdpProxy.start({ listen, target, seed, pathOf: udpPath, hasExactDelays: false });
    this.proxies.push(proxy);
    if (!usesTcp(transport)) return proxy.address.port;
    const tcpPath = (host: string, direction: ProxyDirection) =>
      transport === 'fallback' ? undefined : between(this.hosts.get(host), direction, true);
    const { address } = proxy;
    this.tcpProxies.push(await TcpProxy.start({ listen: address, target, pathOf: tcpPath, random: new Prng(seed) }));
    return address.port;
  }

  async close(): Promise<void> {
    await Promise.all([...this.proxies, ...this.tcpProxies].map((proxy) => proxy.close()));
  }

  private pathOf(from: string, to: string, isTcp: boolean): Partial<ProxyPath> | undefined {
    for (const cut of this.cuts) if (from !== to && cut.includes(from) && cut.includes(to)) return { lossRate: 1 };
    const [sender = '', receiver = ''] = [from, to].map((name) => (this.clients.has(name) ? CLIENTS : name));
    const faults = [...this.faults].filter(
      (fault) => fault.affects(sender, receiver) && !(isTcp && fault.isUdpOnly === true),
    );
    const paths = faults.map(({ path }) => path);
    if (paths.length < 2) return paths[0];
    // A cut takes precedence over any other fault of the link.
    const lossRate = Math.max(...paths.map((path) => path.lossRate ?? 0));
    return Object.assign({}, ...paths, { lossRate });
  }
}

/** The shared name of all clients in the network. */
export const CLIENTS = 'clients';
