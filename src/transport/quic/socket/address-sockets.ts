import { networkInterfaces } from 'node:os';
import { type Clock, canReach, isWildcard, type Logger, messageOf, type Timer } from '../../../base/index.js';
import type { DatagramSocket } from './datagram-socket.js';

/**
 * Lets a node on a wildcard address respond from the address at which it was contacted. The kernel picks a wildcard
 * socket's source address by route, and a NAT or stateful firewall drops responses from another address. Node.js does
 * not report a datagram's destination (IP_PKTINFO), so each local address gets a socket on the same port, to which the
 * kernel delivers that address's datagrams.
 *
 * There are no such sockets on a host with a single address, or on a system without {@link DatagramSocket.bindAddress}.
 */
export class AddressSockets {
  private readonly wildcard: DatagramSocket;
  private readonly context: { readonly clock: Clock; readonly logger: Logger };
  private readonly onSocket: (socket: DatagramSocket) => void;
  /** `undefined` for an address that could not be bound. */
  private readonly sockets = new Map<string, DatagramSocket | undefined>();
  private updatedMs = Number.NEGATIVE_INFINITY;
  private updating: Promise<void> | undefined;
  private timer: Timer | undefined;
  private isClosed = false;

  /** @param onSocket is called for each new socket */
  constructor(wildcard: DatagramSocket, context: AddressSockets['context'], onSocket: AddressSockets['onSocket']) {
    this.wildcard = wildcard;
    this.context = context;
    this.onSocket = onSocket;
  }

  /**
   * Syncs the sockets with the local addresses, at most twice a second. Call it when a client reaches the wildcard
   * socket.
   */
  update(): void {
    const { clock, logger } = this.context;
    if (this.isClosed || this.updating !== undefined || !isWildcard(this.wildcard.address.host)) return;
    const waitMs = this.updatedMs + UPDATE_MS - clock.nowMs();
    if (waitMs > 0) {
      this.timer ??= clock.setTimer(waitMs, this.updateLater, { unref: true });
      return;
    }
    this.updatedMs = clock.nowMs();
    this.updating = this.bindAll()
      .catch((error) => logger.debug({ error: messageOf(error) }, 'cannot list the addresses of this machine'))
      .finally(() => {
        this.updating = undefined;
      });
  }

  private readonly updateLater = (): void => {
    this.timer = undefined;
    this.update();
  };

  isBlocked(): boolean {
    if (this.sockets.size === 0) return false;
    for (const socket of this.sockets.values()) if (socket?.isBlocked() === true) return true;
    return false;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    await this.updating;
    await Promise.all([...this.sockets.values()].map((socket) => socket?.close()));
  }

  private async bindAll(): Promise<void> {
    const hosts = ambiguousHosts(this.wildcard.address.host);
    for (const [host, socket] of this.sockets) {
      if (socket !== undefined && hosts.all.has(host)) continue;
      this.sockets.delete(host);
      await socket?.close();
    }
    for (const host of hosts.ambiguous) {
      if (this.sockets.has(host) || this.sockets.size >= SOCKETS_MAX) continue;
      // An IPv6 address cannot be bound during duplicate address detection. The next update tries again.
      const socket = await this.wildcard.bindAddress(host).catch(() => undefined);
      this.sockets.set(host, socket);
      if (socket !== undefined) this.onSocket(socket);
    }
  }
}

/** The addresses that a wildcard covers, and those that the kernel might not pick as the source of a response. */
function ambiguousHosts(wildcard: string): { all: ReadonlySet<string>; ambiguous: string[] } {
  const hosts = Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses.map(({ address }) => address))
    .filter((host) => canReach(wildcard, host) && !/^(?:127\.0\.0\.1$|::1$|fe80:)/.test(host));
  const families = [hosts.filter((host) => !host.includes(':')), hosts.filter((host) => host.includes(':'))];
  return { all: new Set(hosts), ambiguous: families.filter((family) => family.length > 1).flat() };
}

/** A client retransmits its first packet after 1 s, and the new socket should exist by then. */
const UPDATE_MS = 500;
const SOCKETS_MAX = 64;
