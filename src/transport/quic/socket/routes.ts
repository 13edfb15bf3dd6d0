import { CONNECTION_ID_BYTES } from './connection-id.js';

/** Finds connections by connection id. An accepted one has two: its own, and the one that its client chose. */
export class Routes<Connection> {
  private readonly byId = new Map<string, Route<Connection>>();
  /**
   * A cache by the first bytes of the id, because creating and hashing a string for each datagram is slow. Of ids with
   * the same prefix, it holds the first, so a client cannot displace another's.
   */
  private readonly byPrefix = new Map<number, Route<Connection>>();
  private readonly byConnection = new Map<Connection, Route<Connection>>();

  connections(): Iterable<Connection> {
    return this.byConnection.keys();
  }

  add(connection: Connection, ownId: Buffer, clientsId: Buffer = ownId): void {
    const prefix = prefixAt(ownId, 0);
    const route = { connection, prefix, ownId: ownId.toString('latin1'), clientsId: clientsId.toString('latin1') };
    this.byConnection.set(connection, route);
    this.byId.set(route.ownId, route);
    this.byId.set(route.clientsId, route);
    if (!this.byPrefix.has(prefix)) this.byPrefix.set(prefix, route);
  }

  delete(connection: Connection): void {
    const route = this.byConnection.get(connection);
    if (route === undefined) return;
    this.byConnection.delete(connection);
    this.byId.delete(route.ownId);
    this.byId.delete(route.clientsId);
    if (this.byPrefix.get(route.prefix) === route) this.byPrefix.delete(route.prefix);
  }

  find(id: Buffer): Connection | undefined {
    return this.byId.get(id.toString('latin1'))?.connection;
  }

  /** @param datagram has a whole connection id after its first byte */
  findByShortHeader(datagram: Buffer): Connection | undefined {
    const route = this.byPrefix.get(prefixAt(datagram, ID_AT));
    if (route !== undefined && hasId(datagram, route.ownId)) return route.connection;
    return this.find(datagram.subarray(ID_AT, ID_AT + CONNECTION_ID_BYTES));
  }
}

/** The ids are latin1 strings. */
interface Route<Connection> {
  readonly connection: Connection;
  readonly prefix: number;
  readonly ownId: string;
  readonly clientsId: string;
}

function prefixAt(bytes: Buffer, at: number): number {
  return ((bytes[at] as number) << 16) | ((bytes[at + 1] as number) << 8) | (bytes[at + 2] as number);
}

function hasId(datagram: Buffer, id: string): boolean {
  for (let i = 0; i < CONNECTION_ID_BYTES; i += 1) if (datagram[ID_AT + i] !== id.charCodeAt(i)) return false;
  return true;
}

const ID_AT = 1;
