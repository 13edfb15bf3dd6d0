import { networkInterfaces } from 'node:os';
import { formatAddress, isLoopback, isWildcard, type Logger, type SocketAddress } from '../../base/index.js';
import type { Carrier } from '../../rpc/index.js';

/**
 * Checks that others can reach a worker at its registered address. If the worker listens on all interfaces, that is the
 * address from which it has registered.
 */
export class RegisteredAddress {
  private readonly host: string;
  private readonly logger: Logger;
  private readonly localHosts: () => string;
  private hasWarned = false;
  /** The connection of the last answer. */
  private carrier: Carrier | undefined;
  /** The addresses of this machine at that time. */
  private hosts: string | undefined;

  /** @param host the host that the worker sends to directors */
  constructor(host: string, logger: Logger, localHosts = hostsOfMachine) {
    this.host = host;
    this.logger = logger;
    this.localHosts = localHosts;
  }

  /**
   * Whether the registered address may be outdated, because an answer has arrived on a new connection, and the addresses
   * of the machine have changed. A renewal does not update it.
   */
  hasMoved(carrier: Carrier | undefined): boolean {
    if (!isWildcard(this.host) || carrier === this.carrier) return false;
    const before = this.hosts;
    this.carrier = carrier;
    this.hosts = this.localHosts();
    return before !== undefined && before !== this.hosts;
  }

  /** Warns once if the cluster spans machines, but this worker or the directors are known by a loopback address. */
  warnOfLoopback(carrier: Carrier | undefined, directors: readonly SocketAddress[]): void {
    const via = carrier?.remote?.host;
    if (via === undefined || this.hasWarned) return;
    const areLocal = directors.every((director) => isLoopback(director.host));
    const isLocal = isLoopback(isWildcard(this.host) ? via : this.host);
    if (areLocal ? isLoopback(via) : !isLocal) return;
    this.hasWarned = true;
    const message = areLocal
      ? 'the directors are known by loopback addresses, which other machines cannot reach: set advertise there'
      : 'this worker is registered at a loopback address, which other machines cannot reach: set listen and advertise';
    this.logger.warn({ directors: directors.map(formatAddress).join(', ') }, message);
  }
}

function hostsOfMachine(): string {
  try {
    return Object.values(networkInterfaces())
      .flatMap((addresses = []) => addresses.map(({ address }) => address))
      .join();
  } catch {
    return ''; // Some sandboxes deny the list.
  }
}
