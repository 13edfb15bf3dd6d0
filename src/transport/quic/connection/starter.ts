import { isPrivateAddress, type NodeRole, type SocketAddress, serverNameOf } from '../../../base/index.js';
import type { ConnectTarget } from '../../endpoint.js';
import type { EndpointParts } from '../endpoint-parts.js';
import { datagramBytesFor } from '../quic-configs.js';
import type { Admission } from '../socket/acceptor.js';
import { newConnectionId, takesFragments } from '../socket/connection-id.js';
import { PACKET_BYTES_MAX } from '../socket/fragments.js';
import type { StatelessResets } from '../socket/stateless-resets.js';
import { withoutZone } from '../socket/without-zone.js';
import type { QuicConnection } from './connection.js';
import { Reassembly } from './reassembly.js';

/** Makes the connections of quiche for an endpoint, and chooses their ids and the length of their packets. */
export class ConnectionStarter {
  private readonly parts: EndpointParts;
  private readonly resets: StatelessResets;
  private readonly local: SocketAddress;

  constructor(parts: EndpointParts, resets: StatelessResets) {
    this.parts = parts;
    this.resets = resets;
    this.local = withoutZone(parts.socket.address);
  }

  /** Makes an id for a connection with `host`. The role of a peer that connects is not known yet, so that peer decides. */
  readonly newId = (host: string, role: NodeRole = 'director'): Buffer =>
    newConnectionId(this.parts.random, this.hasLongPackets(host, role));

  /** Starts a connection that a client has begun with the id `clientId` for itself. Returns the id of this side. */
  accept(connection: QuicConnection, { originalId, assignedId }: Admission, clientId: Buffer): Buffer {
    const { remote } = connection;
    const ownId = assignedId ?? this.newId(remote.host);
    const nativeRemote = withoutZone(remote);
    const config = this.prepare(connection, remote.host, takesFragments(ownId) && takesFragments(clientId));
    config.setStatelessResetToken(originalId === undefined ? this.resets.tokenFor(ownId) : null);
    const native = this.parts.quiche.Connection.accept(ownId, originalId ?? null, this.local, nativeRemote, config);
    connection.start(native, remote, nativeRemote);
    if (originalId !== undefined) connection.sender.unlimit();
    return ownId;
  }

  /** Starts a connection to `target`, whose IP address is `host`. Returns the id of this side. */
  connect(connection: QuicConnection, target: ConnectTarget, host: string): Buffer {
    const remote = { host, port: target.address.port };
    const nativeRemote = withoutZone(remote);
    const ownId = this.newId(host, target.role);
    const config = this.prepare(connection, host, takesFragments(ownId));
    const name = serverNameOf(target.role);
    connection.start(
      this.parts.quiche.Connection.connect(name, ownId, this.local, nativeRemote, config),
      remote,
      nativeRemote,
    );
    return ownId;
  }

  /**
   * quiche counts its congestion window in packets, so a connection with long ones takes more than its share of a narrow link. That is
   * for networks that their owner controls (RFC 8085, section 3.6), not for the internet.
   */
  private hasLongPackets(host: string, role: NodeRole): boolean {
    const { options, socket, tls } = this.parts;
    if (socket.segmentation !== 'on' || !isPrivateAddress(host)) return false;
    if (options.longPackets !== 'directors') return options.longPackets === 'all';
    const isNarrow = datagramBytesFor(host, options.datagramBytesMax) < PACKET_BYTES_MAX;
    return isNarrow && role === 'director' && tls.identity.role === 'director';
  }

  /** Returns the configuration for the connection. */
  private prepare(connection: QuicConnection, host: string, hasLongPackets: boolean) {
    const datagramBytes = datagramBytesFor(host, this.parts.options.datagramBytesMax);
    if (!hasLongPackets) return this.parts.tls.configFor(datagramBytes);
    connection.reassembly = new Reassembly(connection, connection.endpoint.counters);
    connection.sender.limitDatagrams(datagramBytes);
    return this.parts.tls.configFor(PACKET_BYTES_MAX);
  }
}
