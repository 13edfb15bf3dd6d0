import type { CertificateFiles } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import { goProgram, natsServer, rustProgram } from '../../harness/programs.js';
import type { StartArguments } from '../flotilla/cluster-process.js';
import { TRANSPORTS } from '../flotilla/transport.js';
import type { ConnectArguments, ServeArguments } from '../types.js';
import { connectByVeth, OWN_NAMESPACE, VETH_CLIENT_HOST, VETH_SERVER_HOST } from './veth.js';

/** How the server process and the client process of a case are connected. */
export interface Topology {
  /** Number of servers in the server process. */
  readonly servers: number;
  /** Number of connections to each server. */
  readonly connections: number;
  /** Flotilla's servers are workers, which a `ClusterClient` finds through a director in a third process. */
  readonly isCluster?: boolean;
  /** The processes are in two network namespaces instead of on loopback. */
  readonly isVeth?: boolean;
}

export const isFlotilla = (system: string): boolean => system === 'flotilla' || Object.hasOwn(TRANSPORTS, system);

/** The peers whose server and client are one native program. */
export const NATIVE_PEERS: Readonly<Record<string, () => Promise<string>>> = {
  'grpc-go': () => goProgram('benches/peers/go'),
  'grpc-go-tuned': () => goProgram('benches/peers/go'),
  'quic-go': () => goProgram('benches/peers/go'),
  rpcnet: () => rustProgram('benches/peers/rpcnet', 'rpcnet-peer'),
};

/** Builds or finds what a system needs. Resolves to its native program, if it has one. @throws Error when it cannot run */
export async function prepareSystem(system: string): Promise<string | undefined> {
  if (system === 'nats') natsServer();
  return await NATIVE_PEERS[system]?.();
}

/** The processes of one system in one topology. */
export class Deployment {
  readonly system: string;
  readonly server: Child;
  readonly client: Child;
  readonly director: Child | undefined;
  /** The address to which a client connects first; known after {@link start}. */
  address = '';
  private readonly topology: Topology;

  constructor(system: string, program: string | undefined, topology: Topology) {
    this.system = system;
    this.topology = topology;
    const isCluster = topology.isCluster === true && isFlotilla(system);
    const name = system.replace(/-tuned$/, '');
    const launcher = [...(topology.isVeth === true ? OWN_NAMESPACE : []), ...(name === system ? [] : TUNED_GO)];
    const child = (role: string, module: string): Child => {
      const script = isCluster ? CLUSTER_PROCESS : module;
      const entry = program === undefined ? script : { program };
      return new Child(`${system} ${role}`, entry, import.meta.url, [name], launcher);
    };
    this.server = child('server', '../server-process.js');
    this.client = child('client', './load-process.js');
    this.director = isCluster ? child('director', CLUSTER_PROCESS) : undefined;
  }

  async start(certificates: CertificateFiles): Promise<void> {
    if (this.director !== undefined) return await this.startCluster(this.director, certificates);
    const { servers, connections, isVeth = false } = this.topology;
    if (isVeth) await connectByVeth(this.server, this.client);
    const [host, clientHost] = isVeth ? [VETH_SERVER_HOST, VETH_CLIENT_HOST] : ['127.0.0.1', '127.0.0.1'];
    const serve: ServeArguments = { ...(await certificates.issue('worker', 'bench-server')), host, servers };
    const listening = await this.server.request<number[]>('serve', serve);
    const ports = listening.flatMap((port) => Array.from({ length: connections }, () => port));
    const identity = await certificates.issue('client', 'bench-client');
    await this.client.request('connect', { ...identity, host, clientHost, ports } satisfies ConnectArguments);
    this.address = `${host}:${ports[0]}`;
  }

  async stop(): Promise<void> {
    await this.client.stop();
    await Promise.all([this.server.stop(), this.director?.stop()]);
  }

  /** The nodes read their certificates from files, as in production. */
  private async startCluster(director: Child, certificates: CertificateFiles): Promise<void> {
    const node = async (role: 'director' | 'worker' | 'client', id: string): Promise<StartArguments> => {
      const { ca, cert, key } = (await certificates.issue(role, id)).files;
      return { id, tls: { caFile: ca, certFile: cert, keyFile: key }, director: this.address };
    };
    this.address = await director.request<string>('startDirector', await node('director', 'd1'));
    for (let i = 1; i <= this.topology.servers; i++) {
      await this.server.request('startWorker', await node('worker', `w${i}`));
    }
    await this.client.request('startClient', await node('client', 'c1'));
  }
}

/** On one thread, a call does not wait for other threads to wake up. */
const TUNED_GO = ['env', 'GOMAXPROCS=1', 'GOGC=400'];
const CLUSTER_PROCESS = '../flotilla/cluster-process.js';
