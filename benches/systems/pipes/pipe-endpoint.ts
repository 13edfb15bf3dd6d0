import { randomUUID } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { PeerIdentity, SocketAddress } from '../../../src/base/index.js';
import type { Connection, ConnectionHandler, ConnectTarget, NodeEndpoint } from '../../../src/transport/index.js';
import type { Carrier, Listener } from './carrier.js';
import { encodeFrame, FRAME, frameReader } from './frames.js';
import { PipeConnection } from './pipe-connection.js';

/**
 * A transport that carries Flotilla's streams over another protocol, so that real directors can be measured on a single TCP connection, gRPC
 * or a single QUIC stream. It is for benchmarks only: it trusts the identity that a peer claims, and has no limits.
 *
 * Gossip stays on the UDP socket of the node.
 */
export class PipeEndpoint implements NodeEndpoint {
  readonly counters: NodeEndpoint['counters'];
  readonly trust: NodeEndpoint['trust'];
  readonly identity: PeerIdentity;
  address: SocketAddress;
  private readonly carrier: Carrier;
  private readonly udp: NodeEndpoint;
  /** Keyed by the token that the dialing side chose. */
  private readonly open = new Map<string, PipeConnection>();
  private listener: Listener | undefined;
  private accept: ((connection: Connection) => ConnectionHandler) | undefined;

  constructor(carrier: Carrier, udp: NodeEndpoint, identity: PeerIdentity) {
    this.carrier = carrier;
    this.udp = udp;
    this.identity = identity;
    this.address = udp.address;
    this.counters = udp.counters;
    this.trust = udp.trust;
  }

  /** Opens the port at which `listen` accepts connections; 0 chooses a free one. */
  async bind(port: number): Promise<void> {
    this.listener = await this.carrier.listen(port, (pipe) => this.onPipe(pipe));
    this.address = { ...this.address, port: this.listener.port };
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.accept = accept;
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const dialled = this.carrier.dial(target);
    const token = randomUUID();
    const openPipe = (isFirst = false): Duplex => {
      const pipe = dialled.openPipe();
      read(
        pipe,
        ({ identity }) => connection.open(identity),
        () => connection,
      );
      this.greet(pipe, token, isFirst);
      return pipe;
    };
    const first = openPipe(true).on('close', () => dialled.close());
    const connection: PipeConnection = new PipeConnection({
      initiator: true,
      local: this.address,
      remote: target.address,
      first,
      openPipe: this.carrier.hasManyPipes ? openPipe : undefined,
    });
    connection.handler = handler;
    this.keep(token, connection, first);
    return connection;
  }

  datagrams(...args: Parameters<NodeEndpoint['datagrams']>): ReturnType<NodeEndpoint['datagrams']> {
    return this.udp.datagrams(...args);
  }

  setTicketKey(): void {}

  denyCertificates(): void {}

  connections(): Iterable<Connection> {
    return this.open.values();
  }

  async close(reason = 'the endpoint is closed'): Promise<void> {
    this.accept = undefined;
    for (const connection of this.open.values()) connection.close(0, reason);
    this.listener?.close();
    await this.udp.close(reason);
  }

  private onPipe(pipe: Duplex): void {
    let connection: PipeConnection | undefined;
    const onHello = ({ token, isFirst, identity, address }: Hello): void => {
      connection = this.open.get(token);
      if (isFirst && this.accept !== undefined) {
        connection = new PipeConnection({ initiator: false, local: this.address, remote: address, first: pipe });
        this.keep(token, connection, pipe);
        this.greet(pipe, token, true);
        connection.handler = this.accept(connection);
        connection.open(identity);
      }
      if (connection === undefined) pipe.end();
    };
    read(pipe, onHello, () => connection);
  }

  private greet(pipe: Duplex, token: string, isFirst: boolean): void {
    const hello: Hello = { token, isFirst, identity: this.identity, address: this.address };
    const body = Buffer.from(JSON.stringify(hello));
    pipe.write(encodeFrame(FRAME.hello, 0, body.length, body));
  }

  private keep(token: string, connection: PipeConnection, first: Duplex): void {
    this.open.set(token, connection);
    first.on('close', () => this.open.delete(token));
  }
}

interface Hello {
  readonly token: string;
  /** Whether the pipe begins a connection. The others carry one stream each. */
  readonly isFirst: boolean;
  readonly identity: PeerIdentity;
  readonly address: SocketAddress;
}

function read(pipe: Duplex, onHello: (hello: Hello) => void, connection: () => PipeConnection | undefined): void {
  const onChunk = frameReader((type, streamId, value, body) => {
    if (type === FRAME.hello) onHello(JSON.parse(String(body)) as Hello);
    else connection()?.receive(pipe, type, streamId, value, body);
  });
  pipe.on('data', onChunk);
  pipe.on('error', () => undefined); // The connection ends with its first pipe. The calls on another one time out.
}
