import type { Clock, Logger, Timer } from '../base/index.js';
import type { NodeChannel } from '../rpc/index.js';
import { systemClock } from '../system/index.js';

/** A client of this process that has not been closed. */
export interface OpenClient {
  /** The number of its UDP sockets, each of which keeps the process running. */
  readonly sockets: number;
  readonly logger: Logger;
  readonly channels: ReadonlySet<Pick<NodeChannel, 'inFlight'>>;
  /** Watches that wait for changes without an in-flight call. */
  readonly watches: { readonly count: number };
}

/**
 * Detects that only unclosed clients keep the process alive, and logs one warning with the fix. A script that forgets
 * `close()` would otherwise hang silently.
 */
export class UnclosedClients {
  private readonly clock: Clock;
  private readonly activeResources: () => readonly string[];
  private readonly clients = new Set<OpenClient>();
  private timer: Timer | undefined;
  private idleChecks = 0;
  private isSilenced = false;

  /** @param activeResources what keeps the process running, as `process.getActiveResourcesInfo` returns it */
  constructor(clock: Clock, activeResources: () => readonly string[]) {
    this.clock = clock;
    this.activeResources = activeResources;
  }

  /** Returns a function to call when the client is closed. */
  add(client: OpenClient): () => void {
    this.clients.add(client);
    this.scheduleCheck();
    return () => {
      this.clients.delete(client);
    };
  }

  /** Starts no more checks. A program that always closes its clients calls this before it opens one. */
  silence(): void {
    this.isSilenced = true;
  }

  private scheduleCheck(): void {
    if (this.isSilenced || this.timer !== undefined || this.clients.size === 0) return;
    this.timer = this.clock.setTimer(CHECK_MS, () => this.check(), { unref: true });
  }

  private check(): void {
    this.timer = undefined;
    this.idleChecks = this.isAbandoned() ? this.idleChecks + 1 : 0;
    if (this.idleChecks >= CHECKS) this.warn();
    this.scheduleCheck();
  }

  /** Whether only client sockets keep the process alive, and all clients are idle. */
  private isAbandoned(): boolean {
    let sockets = 0;
    for (const client of this.clients) {
      sockets += client.sockets;
      let calls = 0;
      for (const { inFlight } of client.channels) calls += inFlight;
      if (calls > WATCH_CALLS || client.watches.count > 0) return false;
    }
    const active = this.activeResources().filter((name) => name !== 'TTYWrap');
    return sockets > 0 && active.length === sockets && active.every((name) => name === 'UDPWrap');
  }

  private warn(): void {
    const [first] = this.clients;
    this.silence();
    first?.logger.warn(
      { clients: this.clients.size },
      'only an unclosed client keeps this process running; if it is not waiting for anything, call its close() or declare it with `await using`',
    );
  }
}

/** The clients of this process. */
export const unclosedClients = new UnclosedClients(systemClock, () => process.getActiveResourcesInfo());

const CHECK_MS = 1_000;
const CHECKS = 5;
/** The calls with which an open client watches the workers and the deny list. */
const WATCH_CALLS = 2;
