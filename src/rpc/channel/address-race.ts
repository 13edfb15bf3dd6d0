import {
  type Clock,
  canReach,
  isIp,
  messageOf,
  type SocketAddress,
  type Timer,
  unmappedAddress,
} from '../../base/index.js';
import { queueMicrotask } from '../../system/index.js';
import type {
  CloseReason,
  Connection,
  ConnectionHandler,
  ConnectionState,
  ConnectTarget,
  StreamEndpoint,
} from '../../transport/index.js';

export interface ResolverOptions {
  readonly clock: Clock;
  /** Returns all IP addresses of a name. Without it, the endpoint gets the host as it is. */
  readonly resolve?: ((name: string) => Promise<readonly string[]>) | undefined;
}

/**
 * Connects like `endpoint.connect`, to whichever address of the target's host answers first. A name is resolved for
 * each call. The result is only a placeholder until `handler.onOpen` delivers the real connection.
 *
 * @param preferred the address to try first if the name still has it
 */
export function connectToHost(
  { clock, resolve }: ResolverOptions,
  endpoint: StreamEndpoint,
  target: ConnectTarget,
  handler: ConnectionHandler,
  preferred?: string,
): Connection {
  if (resolve === undefined) return endpoint.connect(target, handler);
  const address = unmappedAddress(target.address);
  const { host } = address;
  if (isIp(host) && canReach(endpoint.address.host, host)) return endpoint.connect({ ...target, address }, handler);
  const race = new AddressRace(clock, endpoint, target, handler);
  void race.run(isIp(host) ? Promise.resolve([host]) : resolve(host), preferred);
  return race;
}

/**
 * Races handshakes with the addresses of one name (Happy Eyeballs, RFC 8305). Each starts when the previous one has
 * failed or has run for `ATTEMPT_DELAY_MS`. The first that completes wins, and the others are closed.
 */
class AddressRace implements Connection {
  readonly initiator = true;
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  readonly startedMs: number;
  readonly resumed = false;
  readonly earlyData = false;
  readonly peer = undefined;
  readonly unsentBytes = 0;
  state: ConnectionState = 'connecting';
  private readonly clock: Clock;
  private readonly endpoint: StreamEndpoint;
  private readonly target: ConnectTarget;
  private readonly handler: ConnectionHandler;
  /** The addresses that have not been tried yet. */
  private waiting: string[] = [];
  private readonly running = new Map<string, Connection>();
  /** Why each address has not connected so far. */
  private readonly causes = new Map<string, string>();
  /** The first failure that is not a timeout. */
  private rejection: CloseReason | undefined;
  private winner: Connection | undefined;
  private timer: Timer | undefined;

  constructor(clock: Clock, endpoint: StreamEndpoint, target: ConnectTarget, handler: ConnectionHandler) {
    this.clock = clock;
    this.startedMs = clock.nowMs();
    this.endpoint = endpoint;
    this.target = target;
    this.handler = handler;
    this.local = endpoint.address;
    this.remote = target.address;
  }

  get heardMs(): number {
    return Math.max(this.startedMs, ...[...this.running.values()].map(({ heardMs }) => heardMs));
  }

  get isAnswered(): boolean {
    return [this.winner, ...this.running.values()].some((attempt) => attempt?.isAnswered === true);
  }

  /** Returns the cause for each address. */
  whyNotOpen(waitedMs: number): string {
    const causes = [...this.causes].map(([host, known]) => {
      const cause = this.running.get(host)?.whyNotOpen?.(waitedMs) ?? known;
      return host === this.remote.host ? cause : `${host}: ${cause}`;
    });
    return causes.join('; ') || 'name not found: the resolver has not answered yet';
  }

  async run(resolving: Promise<readonly string[]>, preferred: string | undefined): Promise<void> {
    try {
      const wrongFamily = `wrong address family for a socket on ${this.local.host}; set listen to [::] for both`;
      const hosts = inOrder(await resolving, preferred);
      this.waiting = hosts.filter((host) => canReach(this.local.host, host));
      for (const host of hosts) this.causes.set(host, this.waiting.includes(host) ? 'not tried yet' : wrongFamily);
    } catch (error) {
      this.causes.set(this.remote.host, messageOf(error));
    }
    // 0-RTT data opens a connection before the peer has answered, so it is used only with a single address.
    this.tryNext(this.waiting.length === 1 && this.target.earlyData !== false);
  }

  rttMs(): number {
    return 0;
  }

  openStream(): undefined {
    return undefined;
  }

  close(code: number, message: string): void {
    if (this.winner === undefined) this.fail({ by: 'local', code, message, reason: 'CLOSED', wasOpen: false });
    else this.winner.close(code, message);
  }

  private tryNext(earlyData = false): void {
    if (this.state !== 'connecting') return;
    this.timer?.cancel();
    const host = this.waiting.shift();
    if (host !== undefined) {
      this.causes.set(host, 'no answer');
      const address = { host, port: this.remote.port };
      this.running.set(host, this.endpoint.connect({ ...this.target, address, earlyData }, this.handlerFor(host)));
      this.timer = this.clock.setTimer(ATTEMPT_DELAY_MS, () => this.tryNext());
    } else if (this.running.size === 0) this.giveUp();
    // A rejected certificate must not stay hidden until the handshakes with silent addresses time out.
    else if (this.rejection?.reason === 'UNAUTHENTICATED') {
      this.timer = this.clock.setTimer(ATTEMPT_DELAY_MS, () => this.giveUp());
    }
  }

  private handlerFor(host: string): Required<ConnectionHandler> {
    return {
      onOpen: (connection) => {
        if (this.state === 'connecting') {
          this.winner = connection;
          this.running.delete(host);
          this.end('open');
        }
        if (connection === this.winner) this.handler.onOpen(connection);
      },
      onStream: (connection, stream) => this.handler.onStream(connection, stream),
      onWornOut: (connection) => this.handler.onWornOut?.(connection),
      onClosed: (connection, reason) => {
        if (connection === this.winner) return this.handler.onClosed(connection, reason);
        this.running.delete(host);
        this.causes.set(host, reason.message);
        if (reason.by !== 'timeout') this.rejection ??= reason;
        this.tryNext();
      },
    };
  }

  private giveUp(): void {
    const message = this.whyNotOpen(Math.round(this.clock.nowMs() - this.startedMs));
    this.fail({ by: 'timeout', code: 0, reason: 'CONNECT_FAILED', wasOpen: false, ...this.rejection, message });
  }

  private fail(reason: CloseReason): void {
    if (this.state !== 'connecting') return;
    this.end('closed');
    queueMicrotask(() => this.handler.onClosed(this, reason));
  }

  private end(state: ConnectionState): void {
    this.state = state;
    this.timer?.cancel();
    for (const connection of this.running.values()) connection.close(0, 'the connection is not needed');
  }
}

/**
 * Alternates between address families (RFC 8305, section 4). IPv4 goes first, because a worker is registered at the
 * address from which it connects, and more clients can reach an IPv4 address.
 */
function inOrder(hosts: readonly string[], preferred: string | undefined): string[] {
  const others = hosts.filter((host) => host !== preferred);
  const ipv4 = others.filter((host) => !host.includes(':'));
  const ipv6 = others.filter((host) => host.includes(':'));
  const alternating = others.flatMap((_, at) => [ipv4[at] ?? [], ipv6[at] ?? []].flat());
  return [...hosts.filter((host) => host === preferred), ...alternating];
}

/** The delay between attempts that RFC 8305 recommends (section 5). */
const ATTEMPT_DELAY_MS = 250;
